/**
 * Entry point of `quorate/grpc`: generated stubs, messages and error detail types for programs that
 * use `@grpc/grpc-js` directly.
 */
export { ErrorInfo } from '../../generated/google/rpc/error_details.ts';
export { Status } from '../../generated/google/rpc/status.ts';
export * from '../../generated/quorate/v1/cluster.ts';
export * from '../../generated/quorate/v1/key_value.ts';

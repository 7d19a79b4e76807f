/**
 * Entry point of `quorate/grpc`: generated stubs, messages and error detail types for programs that
 * use `@grpc/grpc-js` directly.
 *
 * grpc-js recognizes credentials and metadata with `instanceof`, and an application may have another
 * copy of the library. This module therefore exports those of the copy that the stubs use.
 */
import '../runtime/require-node.ts';

export { credentials, Metadata, type ServiceError, status } from '@grpc/grpc-js';
export { ErrorInfo } from '../../generated/google/rpc/error_details.ts';
export { Status } from '../../generated/google/rpc/status.ts';
export * from '../../generated/quorate/v1/cluster.ts';
export * from '../../generated/quorate/v1/key_value.ts';
export * from '../../generated/quorate/v1/lock.ts';
export * from '../../generated/quorate/v1/traffic.ts';

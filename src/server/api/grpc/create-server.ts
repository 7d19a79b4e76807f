import {
  Server,
  ServerInterceptingCall,
  type ServerInterceptor,
  type ServerOptions,
} from '@grpc/grpc-js';
import { messageBytesMax, streamsPerConnectionMax } from '../../../base/limits.ts';

/** Options of clients and servers that bound their messages. */
export const messageLimits = {
  'grpc.max_receive_message_length': messageBytesMax,
  'grpc.max_send_message_length': messageBytesMax,
} as const;

const serverOptions = {
  ...messageLimits,
  'grpc.max_concurrent_streams': streamsPerConnectionMax,
  // Nobody reads these statistics, and every call would pay for them.
  'grpc.enable_channelz': 0,
} as const;

/**
 * Keeps the library from running a handler for a call that was cancelled or timed out before its request
 * was complete. That handler would never see the cancellation, so it would hold its response quota or
 * its watch forever.
 */
const dropCancelledCalls: ServerInterceptor = (method, call) => {
  // Handlers of request streams start at once and see every cancellation.
  if (method.requestStream) return call as ServerInterceptingCall;
  let isCancelled = false;
  return new ServerInterceptingCall(call, {
    start: (start) =>
      start({
        onReceiveHalfClose: (runHandler) => {
          if (!isCancelled) runHandler();
        },
        onCancel: () => {
          isCancelled = true;
        },
      }),
  });
};

/** A gRPC server as every port of a node has it. */
export function createServer(options: ServerOptions): Server {
  return new Server({ ...serverOptions, interceptors: [dropCancelledCalls], ...options });
}

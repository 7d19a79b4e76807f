import {
  Server,
  ServerInterceptingCall,
  type ServerInterceptor,
  type ServerOptions,
} from '@grpc/grpc-js';
import { messageBytesMax, streamsPerConnectionMax } from '../../../base/limits.ts';

/** Message size limits for gRPC clients and servers. */
export const messageLimits = {
  'grpc.max_receive_message_length': messageBytesMax,
  'grpc.max_send_message_length': messageBytesMax,
} as const;

const serverOptions = {
  ...messageLimits,
  'grpc.max_concurrent_streams': streamsPerConnectionMax,
  // Channelz is unused and adds overhead to every call.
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

/** Creates a gRPC server with the options shared by the client and peer ports. */
export function createServer(options: ServerOptions): Server {
  return new Server({ ...serverOptions, interceptors: [dropCancelledCalls], ...options });
}

/**
 * Proves that a refused call was never processed. REFUSED_STREAM alone does not: HAProxy sends it for
 * calls that it has forwarded when it loses its node, also after a GOAWAY. The proof is a stream ID above
 * the last one that a graceful GOAWAY accepts (RFC 9113, section 6.8).
 *
 * grpc-js exposes neither ID, so this module reads its internals. If they change, it proves nothing.
 */
import { type ClientHttp2Session, constants } from 'node:http2';
import type { Client } from '@grpc/grpc-js';

interface Transport {
  readonly session?: ClientHttp2Session;
}

interface ChannelInternals {
  readonly internalChannel?: {
    readonly currentPicker?: {
      readonly subchannel?: { getRealSubchannel?(): { transport?: Transport } };
    };
  };
}

/** The last accepted stream ID of each observed connection. */
const lastStreamIds = new WeakMap<object, number>();

/** Starts to observe the current connection of a client. */
export function observeGoaway(client: Client): void {
  const { internalChannel } = client.getChannel() as ChannelInternals;
  const transport = internalChannel?.currentPicker?.subchannel?.getRealSubchannel?.().transport;
  if (!transport || lastStreamIds.has(transport)) return;
  lastStreamIds.set(transport, Number.POSITIVE_INFINITY);
  transport.session?.on('goaway', (code, lastStreamId) => {
    if (code === constants.NGHTTP2_NO_ERROR) lastStreamIds.set(transport, lastStreamId);
  });
}

/** The fields that lead from a call through the layers of grpc-js to its stream. */
const streamPath = ['call', 'call', 'child', 'underlyingCalls', 0, 'call', 'child'];

/** Whether a call began after the last stream that its connection's GOAWAY accepts. */
export function isBeyondGoaway(call: object): boolean {
  const { transport, http2Stream } = streamPath.reduce(
    (layer, name) => Object(layer[name]),
    Object(call),
  );
  return http2Stream?.id > (lastStreamIds.get(transport) ?? Number.POSITIVE_INFINITY);
}

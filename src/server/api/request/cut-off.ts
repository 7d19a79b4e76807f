import { constants } from 'node:http2';
import type { Clock } from '../../../runtime/clock.ts';
import type { Logger } from '../../../runtime/logger.ts';
import type { Client } from './response-quota.ts';

interface CutOffComponents {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** How long a reset may wait to be written. */
const resetMsMax = 1_000;

/**
 * Ends calls to free their unsent responses. A status would queue behind those responses, so an
 * HTTP/2 stream is reset instead, with the code that gRPC clients report as RESOURCE_EXHAUSTED.
 */
export function cutOff({ clock, logger }: CutOffComponents, clients: readonly Client[]): void {
  logger.warn('clients were cut off because they stopped reading responses', {
    clients: new Set(clients.map(({ connection }) => connection)).size,
    one: clients[0]?.connection.peer,
  });
  const disconnectIf = (isDue: (client: Client) => boolean) => {
    for (const { connection } of clients.filter(isDue)) connection.close();
  };
  disconnectIf(({ http2Stream }) => http2Stream === undefined);
  // An incoming request can cause this call. Resetting streams while Node.js is parsing their
  // connection's input can make nghttp2 use freed memory.
  clock.schedule(0, () => {
    for (const { http2Stream } of clients) http2Stream?.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
    // A socket that does not even accept the reset serves no other call, and retains the responses.
    clock.schedule(resetMsMax, () =>
      disconnectIf(({ http2Stream }) => http2Stream?.destroyed === false),
    );
  });
}

/**
 * A watch as server-sent events. Each event's id is the point to resume from, which a browser sends back
 * in `Last-Event-ID`. An id is never empty, because that would make the browser forget its position.
 */
import { asBuffer, encodeText, ownedBytes } from '../../../../base/bytes.ts';
import type { WatchEvents, WatchQuery } from '../../../../model/range-request.ts';
import type { Logger } from '../../../../runtime/logger.ts';
import { toHandlerError } from '../../request/call-context.ts';
import type { Handlers } from '../../request/engine.ts';
import type { HttpRequest } from '../core/route.ts';
import { contractMethods } from './contract-method.ts';

export interface WatchEventComponents {
  readonly handlers: Handlers;
  readonly logger: Logger;
}

/** The id of events within a snapshot. An interrupted snapshot cannot resume; it starts again. */
const restartId = 'restart';

/**
 * Starts a watch. Later failures become an `error` event, after which a browser reconnects; after an
 * HTTP error status it would give up.
 *
 * @throws QuorateError for a missing permission or an invalid `Last-Event-ID`.
 */
export function watchEvents(
  { handlers, logger }: WatchEventComponents,
  { range, includesCurrent }: Omit<WatchQuery, 'position'>,
  { headers, context }: HttpRequest,
): AsyncIterable<Uint8Array> {
  const method = contractMethods(handlers).get('/quorate.v1.KeyValueService/Watch');
  const call = method?.decode(Buffer.from('{}'), true);
  const lastId = String(headers['last-event-id'] ?? '');
  let mustRestart = lastId === restartId;
  const position =
    lastId === '' || mustRestart ? undefined : ownedBytes(Buffer.from(lastId, 'base64url'));
  const responses = handlers.watch(
    { range, position, includesCurrent: includesCurrent || mustRestart, isJsonAsText: true },
    context,
  );
  let isResumable = position !== undefined;
  const format = (events: WatchEvents): string => {
    const response = mustRestart ? { ...events, isRestart: true } : events;
    mustRestart = false;
    isResumable = response.isCurrent || (isResumable && !response.isRestart);
    const id = (isResumable && asBuffer(response.position).toString('base64url')) || restartId;
    return `id: ${id}\ndata: ${call?.encode(response)}\n`;
  };
  return encodeEvents(responses, format, logger);
}

async function* encodeEvents(
  responses: ReturnType<Handlers['watch']>,
  format: (events: WatchEvents) => string,
  logger: Logger,
): AsyncIterable<Uint8Array> {
  try {
    // Unlike `Buffer.from`, this uses no pool. Events wait for as long as the client does not read.
    for await (const response of responses) yield encodeText(format(response));
  } catch (thrown: unknown) {
    const { code: reason, message, retryable } = toHandlerError(thrown, logger, undefined);
    yield Buffer.from(`event: error\ndata: ${JSON.stringify({ reason, message, retryable })}\n\n`);
  }
}

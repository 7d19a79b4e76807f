/** Serves a list in a pipeline, which has room for one response: the first keys, and whether more may follow. */

import { reached } from '../../../base/rare-paths.ts';
import type { ListQuery } from '../../../model/range-request.ts';
import type { CallContext } from '../../../model/request.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { encodeListed } from '../../../wire/codecs/listed-codec.ts';
import type { EncodedListPage } from '../../../wire/codecs/pipeline-response-codec.ts';
import type { Handlers } from '../request/engine.ts';
import { type Client, Delivery, type ResponseQuota } from '../request/response-quota.ts';

interface ListPageComponents {
  readonly clock: Clock;
  readonly handlers: Pick<Handlers, 'list'>;
  readonly responseQuota: ResponseQuota;
}

/** The page ends with the part that reaches this size. A larger part comes alone, or not at all. */
const pageBytes = 256 * 1024;
/** It also ends this long after its first part, so that a slow scan does not withhold its keys. */
const gatherMsMax = 100;

/** Reads through the handler of the List stream. At the timeout, the page has the keys that were found so far. */
export function readListPage(
  { clock, handlers, responseQuota }: ListPageComponents,
  client: Client,
  query: ListQuery,
  { caller, onCancel, timeoutMs }: CallContext,
): Promise<EncodedListPage> {
  const { promise, resolve, reject } = Promise.withResolvers<EncodedListPage>();
  const parts: Buffer[] = [];
  // The handler's own page can be much larger than the response, and outlive it.
  const delivery = new Delivery(client);
  let cancel: (() => void) | undefined;
  let isEnded = false;
  const end = (hasMore: boolean): void => {
    if (!isEnded) reached(`list: pipelined page is ${hasMore ? 'incomplete' : 'complete'}`);
    isEnded = true;
    resolve({ parts, hasMore });
    cancel?.();
  };
  const timers = [clock.schedule(timeoutMs, () => end(true))];
  const gather = async (): Promise<void> => {
    let bytes = 0;
    for await (const part of handlers.list(query, {
      caller,
      onCancel: (given) => (cancel = given),
      retain: (page) => responseQuota.retain(delivery, page),
    })) {
      // After `end`, the handler usually stops by itself. Leaving the loop counts as a cancelled call.
      if (isEnded) break;
      const encoded = encodeListed(part);
      if (bytes === 0) timers.push(clock.schedule(gatherMsMax, () => end(true)));
      if (bytes === 0 || encoded.length <= pageBytes) parts.push(encoded);
      bytes += encoded.length;
      if (bytes >= pageBytes) end(true);
    }
    end(false);
  };
  onCancel?.(() => end(true));
  void gather()
    .catch(reject)
    .then(() => {
      responseQuota.close(delivery);
      for (const timer of timers) timer.cancel();
    });
  return promise;
}

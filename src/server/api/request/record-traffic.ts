import { keyBytesMax } from '../../../base/limits.ts';
import { keyBytes } from '../../../model/key-bytes.ts';
import { coveringPrefix, isOneKey, type KeyRange } from '../../../model/key-range.ts';
import type { CallContext } from '../../../model/request.ts';
import type { Access } from '../../../model/traffic.ts';
import { plainKeyFromWire } from '../../../wire/key-proto.ts';
import type { Handlers } from './engine.ts';

/** Receives this node's client requests while a traffic sample runs. */
export interface TrafficRecorder {
  readonly isSampling: boolean;
  record(access: Access, list: 'keys' | 'prefixes', name: Uint8Array, caller: Uint8Array): void;
}

type CallerContext = Pick<CallContext, 'caller'>;
type Count<Request> = (request: Request, caller: Uint8Array) => void;

/**
 * Wraps the handlers that access keys, so that samples see the requests of every protocol on
 * arrival, whatever their outcome. Without a sample, a request costs one call and one comparison.
 *
 * @param userOf returns the name of an authenticated caller.
 */
export function recordTraffic(
  handlers: Handlers,
  traffic: TrafficRecorder,
  userOf: (context: CallerContext) => string | undefined,
): Handlers {
  const counted =
    <Request, Context extends CallerContext, Result>(
      handle: (request: Request, context: Context) => Result,
      count: Count<NoInfer<Request>>,
    ) =>
    (request: Request, context: Context): Result => {
      if (traffic.isSampling) count(request, Buffer.from(userOf(context) ?? addressOf(context)));
      return handle(request, context);
    };
  const read: Count<{ readonly key: Uint8Array }> = ({ key }, caller) =>
    traffic.record('reads', 'keys', key, caller);
  const write: typeof read = ({ key }, caller) => traffic.record('writes', 'keys', key, caller);
  const readRange: Count<{ readonly range: KeyRange }> = ({ range }, caller) => {
    if (isOneKey(range)) read({ key: range.start }, caller);
    else traffic.record('reads', 'prefixes', coveringPrefix(range), caller);
  };
  const readAll: Count<unknown> = (_request, caller) =>
    traffic.record('reads', 'prefixes', new Uint8Array(), caller);
  return {
    ...handlers,
    get: counted(handlers.get, read),
    put: counted(handlers.put, write),
    delete: counted(handlers.delete, write),
    increment: counted(handlers.increment, write),
    expire: counted(handlers.expire, write),
    list: counted(handlers.list, readRange),
    watch: counted(handlers.watch, readRange),
    acquire: counted(handlers.acquire, write),
    renew: counted(handlers.renew, write),
    release: counted(handlers.release, write),
    listEntries: counted(handlers.listEntries, readAll),
    exportEntries: counted(handlers.exportEntries, readAll),
    importEntries: counted(handlers.importEntries, ({ entries, dryRun }, caller) => {
      for (const { keyForm } of entries) {
        // The handler has not validated the length yet.
        const key = keyBytes(plainKeyFromWire(keyForm)).subarray(0, keyBytesMax);
        (dryRun ? read : write)({ key }, caller);
      }
    }),
  };
}

/** The caller's IP address. Omits the port, which changes with every connection. */
function addressOf({ caller }: CallerContext): string {
  return (caller?.().peer ?? 'unknown').replace(/^::ffff:|:\d+$/g, '');
}

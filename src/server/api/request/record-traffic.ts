import { keyBytesMax } from '../../../base/limits.ts';
import { keyBytes } from '../../../model/key-bytes.ts';
import { coveringPrefix, isOneKey } from '../../../model/key-range.ts';
import type { CallContext } from '../../../model/request.ts';
import type { Access } from '../../../model/traffic.ts';
import { plainKeyFromWire } from '../../../wire/key-proto.ts';
import type { methods } from '../../../wire/schema/methods.ts';
import { type Handlers, wrapHandlers } from './engine.ts';

/** Receives this node's client requests while a traffic sample runs. */
export interface TrafficRecorder {
  readonly isSampling: boolean;
  record(access: Access, list: 'keys' | 'prefixes', name: Uint8Array, caller: Uint8Array): void;
}

type CallerContext = Pick<CallContext, 'caller'>;
type Method = (typeof methods)[keyof Handlers];
type RequestOf<Scope> = ReturnType<Extract<Method, { scope: Scope }>['requestDeserialize']>;
type Count<Request> = (request: Request, access: Access, caller: Uint8Array) => void;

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
  const counts: { readonly [Scope in Exclude<Method['scope'], 'none'>]: Count<RequestOf<Scope>> } =
    {
      key: ({ key }, access, caller) => traffic.record(access, 'keys', key, caller),
      range: ({ range }, access, caller) => {
        if (isOneKey(range)) traffic.record(access, 'keys', range.start, caller);
        else traffic.record(access, 'prefixes', coveringPrefix(range), caller);
      },
      all: (_request, access, caller) =>
        traffic.record(access, 'prefixes', new Uint8Array(), caller),
      steps: ({ steps }, access, caller) => {
        for (const { key, write } of steps)
          traffic.record(write === undefined ? 'reads' : access, 'keys', key, caller);
      },
      batch: ({ entries, dryRun }, access, caller) => {
        for (const { keyForm } of entries) {
          // The handler has not validated the length yet.
          const key = keyBytes(plainKeyFromWire(keyForm)).subarray(0, keyBytesMax);
          traffic.record(dryRun ? 'reads' : access, 'keys', key, caller);
        }
      },
    };
  const counted = <Context extends CallerContext, Result>(
    handle: (request: object, context: Context) => Result,
    { scope, isWrite }: Method,
  ): typeof handle => {
    if (scope === 'none') return handle;
    const count = counts[scope] as Count<object>;
    const access = isWrite ? 'writes' : 'reads';
    return (request, context) => {
      if (traffic.isSampling)
        count(request, access, Buffer.from(userOf(context) ?? addressOf(context)));
      return handle(request, context);
    };
  };
  return wrapHandlers(handlers, { unary: counted, stream: counted });
}

/** The caller's IP address. Omits the port, which changes with every connection. */
function addressOf({ caller }: CallerContext): string {
  return (caller?.().connection.peer ?? 'unknown').replace(/^::ffff:|:\d+$/g, '');
}

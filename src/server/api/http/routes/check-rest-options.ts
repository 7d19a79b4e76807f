import { isDeepStrictEqual } from 'node:util';
import { QuorateError } from '../../../../base/quorate-error.ts';
import type { Condition } from '../../../../model/condition.ts';
import type { ConsistencyLevel } from '../../../../model/consistency-level.ts';
import type { WriteRequest } from '../../../../model/request.ts';
import { effectiveParameters, expireTimeIn, levelIn, ttlIn } from '../core/query.ts';
import type { HttpRequest } from '../core/route.ts';
import { conditionsIn } from './conditions.ts';

/** The fields that a decoded write may have. A conditional write nests them in `change`. */
export interface WriteMessage extends Partial<Pick<WriteRequest, 'level' | 'ttlMs' | 'value'>> {
  readonly condition?: Condition;
  readonly change?: WriteMessage;
}

/** The levels whose guarantees each level includes. TWO and THREE are not linearizable. */
const includedLevels: Readonly<Record<ConsistencyLevel, readonly ConsistencyLevel[]>> = {
  ONE: ['ONE'],
  TWO: ['ONE', 'TWO'],
  THREE: ['ONE', 'TWO', 'THREE'],
  QUORUM: ['ONE', 'TWO', 'QUORUM'],
  ALL: ['ONE', 'TWO', 'THREE', 'QUORUM', 'ALL'],
};

/**
 * Refuses a Connect write that asks for a TTL, a precondition or a level in the style of `/v1/keys`,
 * unless its message provides the same. Only the message takes effect.
 *
 * @throws QuorateError naming the parameter or header.
 */
export function checkRestOptions(request: HttpRequest, message: WriteMessage): void {
  const query = effectiveParameters(request.query);
  const { ttlMs, value, condition } = message.change ?? message;
  const refuse = (name: string): never => {
    const text = `an RPC does not read ${name} from its URL or headers: nothing was written. Use the fields of the request message, or /v1/keys`;
    throw QuorateError.invalid(name, text);
  };
  const checkExpiry = (name: string, parse: typeof ttlIn, messageMs = Number.NaN): void => {
    // A released program may repeat the field as a number without a unit, which does not parse.
    const number = Number(query.get(name));
    const isRepeated = number === messageMs || number === messageMs / 1_000;
    if (query.has(name) && !isRepeated && parse(query) !== messageMs) refuse(name);
  };
  checkExpiry('ttl', ttlIn, ttlMs);
  checkExpiry('expire-time', expireTimeIn, value?.expireTimeMs);
  if (
    query.has('consistency') &&
    !includedLevels[message.level ?? 'QUORUM'].includes(levelIn(query))
  )
    refuse('consistency');
  if (conditionsIn(request)?.every((other) => !isDeepStrictEqual(other, condition)))
    refuse('if-match' in request.headers ? 'If-Match' : 'If-None-Match');
}

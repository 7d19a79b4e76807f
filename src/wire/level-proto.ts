import { Consistency_Level } from '../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../base/quorate-error.ts';
import {
  type ConsistencyLevel,
  consistencyLevels,
  defaultConsistencyLevel,
} from '../model/consistency-level.ts';

/**
 * Decodes a consistency level; UNSPECIFIED gives the default.
 *
 * @throws QuorateError INVALID_CONSISTENCY for an unknown number, which protobuf enums allow.
 */
export function levelFromWire(level: number): ConsistencyLevel {
  const known = levelsByNumber[level];
  if (known !== undefined) return known;
  const message = `consistency ${level} is unknown: use ${consistencyLevels.join(', ')}`;
  throw QuorateError.invalid('consistency', message, 'INVALID_CONSISTENCY');
}

const levelsByNumber: readonly (ConsistencyLevel | undefined)[] = Array.from(
  { length: Math.max(...consistencyLevels.map((name) => Consistency_Level[name])) + 1 },
  (_, number) =>
    number === Consistency_Level.UNSPECIFIED
      ? defaultConsistencyLevel
      : consistencyLevels.find((name) => Consistency_Level[name] === number),
);

export function levelToWire(level: ConsistencyLevel): Consistency_Level {
  return Consistency_Level[level];
}

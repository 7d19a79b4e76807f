import {
  ReplicaReport_State,
  type Explanation as WireExplanation,
} from '../../generated/quorate/v1/key_value.ts';
import type { Explanation } from '../model/request.ts';
import { enumWords } from './enum-words.ts';
import { levelFromWire, levelToWire } from './level-proto.ts';

/** Converts request explanations to and from protobuf. */

/** Rounds to microseconds, the clock's resolution. */
export function roundMs<Ms extends number | undefined>(ms: Ms): Ms {
  return (ms && Math.round(ms * 1_000) / 1_000) as Ms;
}

const states = enumWords(ReplicaReport_State);

export function explanationToWire(explanation: Explanation | undefined) {
  if (explanation === undefined) return undefined;
  const { consistency, isSuperseded, replicas, ...same } = explanation;
  return {
    ...same,
    consistency: levelToWire(consistency),
    superseded: isSuperseded,
    replicas: replicas.map(({ node, state, isHinted, version, milliseconds }) => ({
      node,
      state: states.values[state],
      hinted: isHinted,
      version,
      milliseconds: roundMs(milliseconds),
    })),
  };
}

export function explanationFromWire(
  explanation: WireExplanation | undefined,
): Explanation | undefined {
  if (explanation === undefined) return undefined;
  const { consistency, superseded, token, replicas, ...same } = explanation;
  return {
    ...same,
    token: token ?? 0,
    consistency: levelFromWire(consistency),
    isSuperseded: superseded,
    replicas: replicas.map(({ state, hinted, ...report }) => ({
      ...report,
      state: states.words[state] ?? 'not-asked',
      isHinted: hinted,
    })),
  };
}

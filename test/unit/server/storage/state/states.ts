import { TokenSet } from '../../../../../src/model/token-set.ts';
import type { NodeState } from '../../../../../src/server/storage/state/node-state.ts';

/** Returns a distinct state for each number. */
export function sampleState(number: number): NodeState {
  return {
    ceiling: BigInt(number) << 20n,
    writing: TokenSet.of([number % 256]),
    dirty: new Map([[`replica${number % 3}`, TokenSet.of([1, (number * 7) % 256])]]),
    isClean: number % 2 === 0,
    provenance: {
      clusterId: number === 0 ? '' : idOf(number),
      replaced: Array.from({ length: number % 3 }, (_, index) => idOf(100 + index)),
      marks: Array.from({ length: number % 5 }, (_, index) => BigInt(number + index) << 40n),
    },
  };
}

function idOf(number: number): string {
  return number.toString(16).padStart(32, '7');
}

/** A state as plain data, for comparing. */
export function plain({ ceiling, writing, dirty, isClean, provenance }: NodeState): unknown {
  const marks = [...dirty].map(([target, tokens]) => [target, tokens.tokens()]);
  return { ceiling, writing: writing.tokens(), marks, isClean, provenance };
}

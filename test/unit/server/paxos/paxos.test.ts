import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { compareVersions, type Version } from '../../../../src/model/version.ts';
import { isSucceededBy, mayAccept, mayPromise } from '../../../../src/server/paxos/acceptor.ts';
import { Proposer } from '../../../../src/server/paxos/proposer.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';

interface Choice {
  readonly ballot: Version;
  readonly value: string;
}

/** All values are for one decision, so none is decided before another. */
const order = () => 0;
const ballotAt = (clock: number, node = 'p'): Version => ({ clock: BigInt(clock), node });

class Acceptor {
  promised: Version | undefined;
  accepted: Choice | undefined;
}

/**
 * Proposers and acceptors whose messages come in any order, late, twice or never.
 *
 * @returns the values that a majority accepted under one ballot.
 */
function walk(seed: number, isSound = true): ReadonlySet<string> {
  const random = new SeededRandom(seed);
  const names = ['a', 'b', 'c', 'd', 'e'].slice(0, random.pick([3, 5]));
  const required = Math.floor(names.length / 2) + 1;
  const acceptors = new Map(names.map((name) => [name, new Acceptor()]));
  const acceptances = new Map<string, Set<string>>();
  const chosen = new Set<string>();
  const messages: (() => void)[] = [];
  const post = (message: () => void) => messages.push(message);

  const propose = (name: string, clock: number) => {
    const proposer = new Proposer<Choice>(
      ballotAt(clock, name),
      [{ nodes: names, required }],
      names,
      order,
    );
    const { ballot } = proposer;
    let isProposed = false;
    const accept = (acceptor: string, choice: Choice) => {
      const state = acceptors.get(acceptor);
      if (state === undefined || (isSound && !mayAccept(state.promised, ballot))) return;
      state.promised = ballot;
      if (isSucceededBy(state.accepted, choice, order)) state.accepted = choice;
      const key = `${ballot.clock} ${name} ${choice.value}`;
      const voters = acceptances.get(key) ?? new Set();
      acceptances.set(key, voters.add(acceptor));
      if (voters.size >= required) chosen.add(choice.value);
    };
    for (const acceptor of names) {
      post(() => {
        const state = acceptors.get(acceptor);
        if (state === undefined || !mayPromise(state.promised, ballot)) return;
        state.promised = ballot;
        const { accepted } = state;
        post(() => {
          proposer.addPromise(acceptor, accepted);
          if (isProposed || proposer.promiseOutcome() !== 'reached') return;
          isProposed = true;
          const value = proposer.inherited?.value ?? `of ${name} ${clock}`;
          for (const other of names) post(() => accept(other, { ballot, value }));
        });
      });
    }
  };

  for (let clock = 1; clock <= 4; clock++) {
    for (const name of ['p', 'q', 'r'])
      if (random.fraction() < 0.6) post(() => propose(name, clock));
  }
  for (let steps = 0; steps < 400 && messages.length > 0; steps++) {
    const at = random.below(messages.length);
    const message = messages[at];
    // Duplicate some messages and drop others.
    if (random.fraction() < 0.95) messages.splice(at, 1);
    if (random.fraction() < 0.97) message?.();
  }
  return chosen;
}

const twoOfThree = [{ nodes: ['a', 'b', 'c'], required: 2 }];

describe('Paxos', () => {
  it('chooses one value at most, whatever order messages come in', () => {
    let decided = 0;
    for (let seed = 0; seed < 20_000; seed++) {
      const chosen = walk(seed);
      assert.ok(chosen.size <= 1, `seed ${seed}: ${[...chosen].join(', ')}`);
      decided += chosen.size;
    }
    assert.ok(decided > 5_000, `only ${decided} walks came to a decision`);
  });

  it('would choose two if acceptors forgot their promises', () => {
    const isBroken = Array.from({ length: 20_000 }, (_, seed) => walk(seed, false).size > 1);
    assert.ok(isBroken.includes(true));
  });

  it('inherits the value with the greatest ballot, then the latest decision', () => {
    const inOrder = [1, 5, 3].map((clock) => ({ ballot: ballotAt(clock), value: `${clock}` }));
    const proposer = new Proposer<Choice>(
      ballotAt(9),
      twoOfThree,
      ['a', 'b', 'c'],
      (left, right) => (left.value < right.value ? -1 : 1),
    );
    for (const [index, accepted] of inOrder.entries()) {
      proposer.addPromise('abc'[index] ?? '', accepted);
    }
    assert.equal(proposer.inherited?.value, '5');
    proposer.addPromise('a', { ballot: ballotAt(5), value: '7' });
    assert.equal(proposer.inherited?.value, '7');
  });

  it('reports the preempting ballot and a refusal by a majority', () => {
    const proposer = new Proposer<Choice>(ballotAt(2), twoOfThree, ['a', 'b', 'c'], order);
    proposer.addPromise('a', undefined);
    assert.equal(proposer.isOpposed, false);
    proposer.addRefusal('b', ballotAt(7));
    assert.deepEqual([proposer.promiseOutcome(), proposer.isOpposed], ['pending', true]);
    proposer.addRefusal('c', ballotAt(5));
    assert.equal(proposer.promiseOutcome(), 'unreachable');
    assert.equal(compareVersions(proposer.greaterBallot, ballotAt(7)), 0);
  });
});

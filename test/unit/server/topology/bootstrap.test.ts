import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { type ReplicaReply, refused } from '../../../../src/server/protocol/replica-messages.ts';
import { DurableStorage } from '../../../../src/server/storage/records/durable-storage.ts';
import { OutcomeCache } from '../../../../src/server/storage/records/outcome-cache.ts';
import { PromisedBallots } from '../../../../src/server/storage/records/promised-ballots.ts';
import { GcThresholdStore } from '../../../../src/server/storage/state/gc-threshold-store.ts';
import { MemoryTables } from '../../../../src/server/storage/tables/memory-tables.ts';
import { Bootstrap } from '../../../../src/server/topology/bootstrap.ts';
import { BootstrapStates } from '../../../../src/server/topology/bootstrap-states.ts';
import { contextOf, ringOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const slices = 50;

describe('Bootstrap', () => {
  let time: SimulatedTime;
  let clock: SimulatedHost;
  let looks = 0;

  beforeEach(() => {
    time = new SimulatedTime();
    clock = new SimulatedHost(time);
    looks = 0;
    // Each slice takes a millisecond.
    clock.monotonicMs = () => time.nowMs + looks;
  });

  /** Node `a`, a former replica of token 7, with many keys of other tokens. */
  async function start(ring = ringOf('a', 'b', 'c')): Promise<Bootstrap> {
    const tables = new MemoryTables({ clock });
    const bootstrapStates = new BootstrapStates('a', tables, ring);
    await time.settle(bootstrapStates.set([7], () => ({ enteredAt: 3, isBootstrapped: true })));
    const storage = new DurableStorage(tables);
    storage.keys = ({ start: [first = 0] }) => {
      looks++;
      return first < slices ? [Uint8Array.of(first + 1)] : [];
    };
    const bootstrap = new Bootstrap({
      ...contextOf(clock, ring),
      node: 'a',
      storage,
      bootstrapStates,
      gcThresholds: new GcThresholdStore(tables),
      promises: new PromisedBallots(tables, clock, 0n),
      outcomes: new OutcomeCache(0n),
      backlog: { dirty: { mark: async () => undefined } },
    });
    const send = (_: unknown, _deadlineMs: number, onReply: (reply: ReplicaReply) => void) =>
      onReply(refused('not-sent'));
    bootstrap.start({
      replicas: {
        clientOf: () => ({ send, hasCapacity: () => true }),
        servesReads: () => true,
        takesWrites: () => true,
        distanceMs: () => 0,
      },
      streamer: { copyFrom: async () => false, copyProposals: async () => undefined },
    });
    return bootstrap;
  }

  for (const [what, ring] of [
    ['that it regains', ringOf('a', 'b', 'c')],
    ['that it hands off', ringOf('b', 'c', 'd')],
  ] as const) {
    it(`throttles the scan for tokens ${what}, and stops on request`, async () => {
      const bootstrap = await start(ring);
      for (let turn = 0; looks < 5; turn++) {
        assert.ok(turn < 100);
        await time.advance(1);
      }
      assert.ok(looks < slices, 'nobody else had a turn');
      await time.settle(bootstrap.stop());
      assert.ok(looks < slices, 'it went on to the end');
    });
  }
});

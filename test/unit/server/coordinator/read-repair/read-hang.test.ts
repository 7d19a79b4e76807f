import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { readClock } from '../../../../../src/runtime/clock.ts';
import { Coordinator } from '../../../../../src/server/coordinator/coordinator.ts';
import { ReadRepair } from '../../../../../src/server/coordinator/read-repair/read-repair.ts';
import { ClockMonitor } from '../../../../../src/server/protocol/clock-monitor.ts';
import { HybridClock } from '../../../../../src/server/protocol/hybrid-clock.ts';
import type { ReplicaDirectory } from '../../../../../src/server/protocol/ports.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../../../src/server/protocol/replica-messages.ts';
import { neverFailing } from '../../../../support/cluster/never-failing.ts';
import { contextOf } from '../../../../support/cluster/node-context.ts';
import {
  SimulatedHost,
  SimulatedTime,
  settlePromises,
} from '../../../../support/simulated-time.ts';
import { numberKey, textRecord, versionAt } from '../../../model/samples.ts';

/** Replica a is local and replies synchronously, as in a real node; b and c are scripted. */
describe('a QUORUM get at a replica', () => {
  it('does not spin when the holder of a newer version fails after sending the value', async () => {
    const time = new SimulatedTime();
    const host = new SimulatedHost(time);
    const start = readClock(host);
    const [r1, r2, r3] = [1, 2, 3].map((n) =>
      textRecord({ ...versionAt(n), clock: versionAt(n).clock | 1n }, `v${n}`),
    );
    assert.ok(r1 && r2 && r3);
    const asked: { node: string; request: ReplicaRequest; reply: (r: ReplicaReply) => void }[] = [];
    let ownReads = 0;
    const ok = (version = r2.version, record: typeof r2 | undefined = undefined): ReplicaReply => ({
      outcome: 'ok',
      version,
      record,
      clockMs: host.realtimeMs(),
    });
    const replicas: ReplicaDirectory = {
      servesReads: () => true,
      takesWrites: () => true,
      distanceMs: (node) => ['a', 'b', 'c'].indexOf(node),
      clientOf: (node) => ({
        hasCapacity: () => true,
        send: (request, _deadlineMs, reply) => {
          if (node !== 'a') asked.push({ node, request, reply });
          else if (++ownReads > 100) throw new Error('the own replica was read 100 times');
          else reply(ok(r2.version, r2));
        },
      }),
    };
    const dirty = { mark: async () => undefined };
    const coordinator = new Coordinator({
      opensViews: () => true,
      failures: neverFailing,
      ...contextOf(host),
      mode: 'BOTH',
      hybridClock: new HybridClock(),
      clockMonitor: new ClockMonitor(start, 2),
      replicas,
      hints: { keep: () => undefined },
      dirty,
      writeGuard: { cover: (_token, _clock, onCovered) => void onCovered?.(true) },
      readRepair: new ReadRepair({ ...contextOf(host), replicas, dirty, mode: 'BOTH' }),
    });
    coordinator.accept(true);
    let text: string | undefined;
    void coordinator
      .get({ key: numberKey(0), level: 'QUORUM', timeoutMs: 1_000, isExplained: false })
      .then(({ record }) => {
        text = record?.value && new TextDecoder().decode(record.value.bytes);
      });
    const take = (node: string, operation: string) => {
      const index = asked.findIndex((a) => a.node === node && a.request.operation === operation);
      const [found] = asked.splice(index, 1);
      assert.ok(found, `${node} ${operation}`);
      return found.reply;
    };
    take('b', 'read-version')(ok(r1.version)); // b is behind: r2 is spread to b and to c, which is slow
    for (const node of ['b', 'c']) take(node, 'read-version')(ok(r1.version)); // sent with the write-backs
    const repairOfB = take('b', 'replicate');
    const repairOfC = take('c', 'replicate');
    await time.advance(54); // b is slow to store it, so c is asked
    take('c', 'read-version')(ok(r3.version)); // c took a put of level ONE
    take('c', 'read-value')(ok(r3.version, r3)); // its value: 1 MiB, a frame of its own
    repairOfC({ outcome: 'unknown', reason: 'link-broken' }); // the link breaks before the next frame
    repairOfB(ok(r2.version));
    await settlePromises();
    assert.equal(text, 'v2');
  });
});

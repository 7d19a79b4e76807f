import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { RecentMap } from '../../../../../src/base/recent-map.ts';
import { clockAtMs } from '../../../../../src/model/version.ts';
import { Deadlines } from '../../../../../src/runtime/deadlines.ts';
import { AdvisoryLeases } from '../../../../../src/server/coordinator/cas/advisory-leases.ts';
import type { LastWrite } from '../../../../../src/server/coordinator/cas/reject-from-last-write.ts';
import type { OperationContext } from '../../../../../src/server/coordinator/plan/context.ts';
import type { ReplicaDirectory } from '../../../../../src/server/protocol/ports.ts';
import { neverFailing } from '../../../../support/cluster/never-failing.ts';
import { contextOf } from '../../../../support/cluster/node-context.ts';
import { assertOwned, isRetained, viewOf } from '../../../../support/runtime/retained-bytes.ts';
import { SimulatedCluster } from '../../../../support/simulated-cluster.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

const key = Buffer.from('k');

describe('a cached ballot', () => {
  it('does not retain the message of its conditional write', async () => {
    const cluster = await SimulatedCluster.start();
    const create = async () => {
      const value = { kind: 'text', bytes: viewOf('value') } as const;
      const change = { kind: 'write', condition: { kind: 'absent' }, value } as const;
      const request = {
        key,
        change,
        level: 'QUORUM',
        timeoutMs: 2_000,
        isExplained: false,
      } as const;
      const { coordinator } = cluster.engine('replica0').parts;
      assert.ok((await cluster.time.settle(coordinator.writeIf(request))).isApplied);
      return new WeakRef(value.bytes.buffer);
    };
    const message = await create();
    await cluster.time.advance(10_000);
    assert.equal(await isRetained(message), false);
    assert.ok(cluster.isUp('replica0'));
  });

  it('does not retain the frame in which it arrived with an advisory lease', () => {
    const host = new SimulatedHost(new SimulatedTime());
    const ballot = { clock: clockAtMs(host.realtimeMs()), node: 'b' };
    const record = { version: ballot, value: { kind: 'text', bytes: viewOf('value') } } as const;
    const grant = {
      outcome: 'prepared',
      isPromised: true,
      version: undefined,
      record: undefined,
      hasFullValue: true,
      known: undefined,
      proposal: { ballot, record },
    } as const;
    const replicas: ReplicaDirectory = {
      servesReads: () => true,
      takesWrites: () => true,
      distanceMs: () => 0,
      clientOf: () => ({ hasCapacity: () => true, send: (_request, _ms, reply) => reply(grant) }),
    };
    const deadlines: OperationContext['deadlines'] = new Deadlines(host, 10, () => assert.fail());
    const context = { ...contextOf(host), replicas, deadlines, failures: neverFailing };
    const cache = new RecentMap<LastWrite>(1);
    const leases = new AdvisoryLeases(context as unknown as OperationContext, cache);
    leases.noteCompetingBallot(key, ballot);
    leases.take({ key, mayInherit: false, deadlineMs: 1_000, roundMs: 0 }, () => undefined);
    assertOwned(cache.get('k')?.base.record?.value?.bytes);
  });
});

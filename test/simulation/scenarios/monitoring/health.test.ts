import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import {
  backlogSummary,
  healthExitCode,
  waitUntilHealthy,
} from '../../../../src/cli/commands/status-command.ts';
import { consistencyLevels } from '../../../../src/model/consistency-level.ts';
import type { Handlers } from '../../../../src/server/api/request/engine.ts';
import { summarizeHealth } from '../../../../src/server/status/health-summary.ts';
import { reportingFailures } from '../../../../src/server/status/monitors/reporting-failures.ts';
import { failureLines } from '../../../../src/server/status/request-failures.ts';
import { clusterFromWire } from '../../../../src/wire/cluster-proto.ts';
import { handlersOf } from '../../../support/cluster/cluster-handlers.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

const context = { timeoutMs: 2_000 };

async function statusOf(cluster: SimulatedCluster) {
  return clusterFromWire(await handlersOf(cluster, 'replica0').describeCluster({}, context));
}

async function startWithout(...dead: readonly string[]): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
  for (const node of dead) cluster.kill(node);
  await cluster.time.advance(3_000);
  return cluster;
}

describe('health reports', () => {
  for (const [dead, skewMs, exitCode] of [
    [[], 0, 0],
    [[], 5_000, 3],
    [['replica2'], 0, 1],
    [['replica2'], 5_000, 3],
    [['replica2'], -5_000, 3],
    [['replica1', 'replica2'], 0, 3],
  ] as const) {
    it(`match requests at each level with ${dead.length} nodes dead and ${skewMs} ms skew`, async () => {
      const cluster = await startWithout(...dead);
      cluster.host('replica0').skewMs = skewMs;
      await cluster.time.advance(3_000);
      assert.equal(healthExitCode(await statusOf(cluster)), exitCode);
      for (const level of consistencyLevels) {
        const predicted = cluster.engine('replica0').parts.healthMonitor.unavailability(level);
        const put = cluster.putFor(1_000, 'replica0', 7, 'x', level);
        await (predicted ? assert.rejects(put, { code: predicted.code }, level) : put);
      }
    });
  }

  it('report a request type that fails unexpectedly on a peer, until it recovers', async () => {
    const cluster = await startWithout();
    let code: 'NOT_A_NUMBER' | 'REPLICA_FAILURE' = 'NOT_A_NUMBER';
    const broken: Partial<Handlers> = { increment: () => Promise.reject(new QuorateError(code)) };
    const handlers = reportingFailures(
      cluster.engine('replica1').parts.healthMonitor,
      broken as Handlers,
    );
    const request = { key: Uint8Array.of(7), level: 'QUORUM', isExplained: false } as const;
    const fail = async () => {
      const change = { kind: 'add', by: 1n } as const;
      await assert.rejects(async () =>
        handlers.increment({ kind: 'increment', change, ...request }, context),
      );
      await cluster.time.advance(1_000);
      return statusOf(cluster);
    };
    assert.equal(summarizeHealth(await fail()).tone, 'good', 'errors of the caller do not count');
    code = 'REPLICA_FAILURE';
    const status = await fail();
    assert.deepEqual(failureLines(status), ['increment with REPLICA_FAILURE through replica1']);
    assert.equal(summarizeHealth(status).tone, 'bad');
    await cluster.time.advance(10_000);
    assert.equal(summarizeHealth(await statusOf(cluster)).tone, 'good');
  });

  it('say unknown for the state of an unreachable node', async () => {
    const status = await statusOf(await startWithout('replica2'));
    assert.equal(backlogSummary(status), 'copies: unknown while replica2 is down');
    const { health, downForMs = 0 } = status.nodes[2] ?? {};
    assert.equal(health, undefined);
    assert.ok(downForMs >= 3_000 && downForMs <= 4_000, `${downForMs}`);
  });
});

describe('waiting for a healthy cluster', () => {
  it('retries connection errors until the cluster recovers or the wait times out', async () => {
    const cluster = await startWithout('replica2');
    const said: string[] = [];
    const session = {
      say: (line: string) => void said.push(line),
      interruption: new AbortController().signal,
    };
    const errors = [new QuorateError('CONNECTION_FAILED')];
    const poll = () => (errors.length > 0 ? Promise.reject(errors.pop()) : statusOf(cluster));
    const wait = (limitMs: number) =>
      cluster.time.settle(waitUntilHealthy(poll, limitMs, cluster.host('replica0'), session));
    assert.equal(healthExitCode(await wait(3_000)), 1);
    assert.deepEqual(said.slice(0, 2), [
      'waiting: no node responds (CONNECTION_FAILED)',
      'waiting: replica2 is down',
    ]);
    void cluster.boot('replica2');
    assert.equal(healthExitCode(await wait(50_000)), 0);
    errors.push(new QuorateError('UNAUTHENTICATED'));
    await assert.rejects(wait(50_000), { code: 'UNAUTHENTICATED' });
  });
});

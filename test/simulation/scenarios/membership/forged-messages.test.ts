import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { TokenSet } from '../../../../src/model/token-set.ts';
import { clockAtMs, thresholdVersion } from '../../../../src/model/version.ts';
import { type Logger, silentLogger } from '../../../../src/runtime/logger.ts';
import { noThresholds } from '../../../../src/server/protocol/gc-thresholds.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../../src/server/protocol/replica-messages.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

const dayMs = 24 * 60 * 60 * 1_000;
const key = Uint8Array.of(7);
/** The replicas of key 7. The forged messages come from replica3. */
const holders = ['replica0', 'replica1', 'replica2'] as const;

describe('a forged peer message', () => {
  let outdated: string[];
  let warnings: string[];
  let cluster: SimulatedCluster;

  beforeEach(async () => {
    outdated = [];
    warnings = [];
    const logger: Logger = { ...silentLogger, warn: (event) => warnings.push(event) };
    cluster = await SimulatedCluster.start({
      isDurable: true,
      logger,
      onOutdated: (node) => outdated.push(node),
    });
    await cluster.put('replica3', 7, 'before');
  });

  const aheadBy = (ms: number) => clockAtMs(cluster.host('replica0').realtimeMs() + ms);
  const send = (node: string, request: ReplicaRequest) => {
    const deadlineMs = cluster.host('replica3').monotonicMs() + 10_000;
    const link = cluster.engine('replica3').parts.links.linkTo(node);
    return cluster.time.settle(
      new Promise<ReplicaReply>((resolve) => link?.send(request, deadlineMs, resolve)),
    );
  };

  it('dated a year ahead does not block writes', async () => {
    const record = { version: { clock: aheadBy(365 * dayMs), node: 'x' }, value: textValue('z') };
    for (const node of holders) {
      const reply = await send(node, { operation: 'replicate', key, record });
      assert.deepEqual(reply, { outcome: 'refused', reason: 'clock-ahead' });
    }
    await cluster.put('replica3', 7, 'after');
    for (const node of cluster.names) assert.equal(await cluster.get(node, 7, 'ALL'), 'after');
    assert.match(warnings.join(), /claims to be from the future.* check the clock of the node/);
  });

  for (const [when, ms] of [
    ['far in the future', 365 * dayMs],
    ['of a minute ago', -60_000],
  ] as const) {
    it(`with a GC threshold ${when} stops no node`, async () => {
      const clock = aheadBy(ms);
      const version = thresholdVersion(clock);
      assert.ok(version !== undefined);
      const tokens = TokenSet.of([7]).toBytes();
      const thresholds = noThresholds.with([7], () => clock).toBytes();
      for (const node of holders) {
        await send(node, { operation: 'replicate', key, record: { version, value: undefined } });
        await send(node, { operation: 'gc-join', round: 1n, tokens, clock: 1n });
        await send(node, { operation: 'gc-open', round: 1n, thresholds });
      }
      assert.deepEqual(outdated, []);
      await cluster.put('replica3', 7, 'after');
      for (const node of cluster.names) assert.equal(await cluster.get(node, 7, 'ALL'), 'after');
      assert.match(warnings.join(), /data of this node is an older copy: no peer confirms it/);
    });
  }
});

describe('a node whose clock is two days behind', () => {
  it('still receives writes through hinted handoff', async () => {
    const cluster = await SimulatedCluster.start({ mode: 'HINTED-HANDOFF' });
    cluster.host('replica0').skewMs = -2 * dayMs;
    await cluster.time.advance(3_000);
    await cluster.put('replica3', 7, 'new');
    assert.equal(cluster.held('replica0', 7), undefined);
    await cluster.time.until(() => cluster.held('replica0', 7) === 'new', 60_000);
  });
});

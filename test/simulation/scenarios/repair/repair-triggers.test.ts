import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { defaultCapacity } from '../../../../src/base/capacity-limits.ts';
import { type LogData, type Logger, silentLogger } from '../../../../src/runtime/logger.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

const durable = { nodes: 3, isDurable: true };

/** A logger that collects the fields of each `replaying hints` event. */
function replayLog() {
  const replays: (LogData | undefined)[] = [];
  const logger: Logger = {
    ...silentLogger,
    info: (event, data) => event === 'replaying hints' && replays.push(data),
  };
  return { logger, replays };
}

describe('a replica that has missed writes', () => {
  it('catches up after it has served more reads than read repair can compare', async () => {
    const capacity = { ...defaultCapacity, comparedKeysMax: 4 };
    const cluster = await SimulatedCluster.start({ ...durable, mode: 'READ-REPAIR', capacity });
    const { time } = cluster;
    const keys = Array.from({ length: 16 }, (_, index) => index);
    const staleKeys = () => keys.filter((key) => cluster.held('replica2', key) !== 'new');
    cluster.host('replica2').pause();
    await time.advance(6_000);
    for (const key of keys) await cluster.put('replica0', key, 'new');
    cluster.host('replica2').resume();
    await time.advance(5_000);
    assert.deepEqual(staleKeys(), keys);
    await time.settle(
      Promise.all(keys.map((key) => cluster.startRead('replica2', key, 'ONE', 500))),
    );
    await time.advance(10_000);
    assert.deepEqual(staleKeys(), []);
  });

  it('receives its hints promptly when only ZooKeeper announces its return', async () => {
    const options = { ...durable, mode: 'HINTED-HANDOFF', hasZookeeper: true } as const;
    const { logger, replays } = replayLog();
    const cluster = await SimulatedCluster.start({ ...options, logger });
    const { time } = cluster;
    const { fileSystem } = cluster.disk('replica2');
    const { links } = cluster.engine('replica0').parts;
    const takesWrites = () => links.replicaStatusOf('replica2').takesWrites;
    // The periodic replay, every 10 s, could deliver one of these hints in time, but not both.
    for (const key of [7, 8]) {
      // A full disk leaves the peer links up, so no reconnection starts the replay.
      fileSystem.spaceLevel = 'reserve-only';
      await time.until(() => !takesWrites(), 3_000, 50);
      await cluster.put('replica0', key, 'new');
      fileSystem.spaceLevel = 'ample';
      await time.until(takesWrites, 3_000, 50);
      cluster.zookeeper?.expire('replica2');
      await time.until(() => cluster.held('replica2', key) === 'new', 3_000, 50);
    }
    const triggers = replays.map((data) => data?.['trigger']);
    assert.ok(triggers.includes('zookeeper'), triggers.join());
  });

  it('receives its hints when its peer link reconnects, and the log says so', async () => {
    const { logger, replays } = replayLog();
    const cluster = await SimulatedCluster.start({ ...durable, mode: 'HINTED-HANDOFF', logger });
    const { time } = cluster;
    cluster.host('replica2').pause();
    await time.advance(6_000);
    await cluster.put('replica0', 7, 'new');
    cluster.host('replica2').resume();
    await time.until(() => cluster.held('replica2', 7) === 'new', 3_000, 50);
    assert.deepEqual(replays, [{ target: 'replica2', trigger: 'peer' }]);
  });
});

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decodeText, encodeText } from '../../../../src/base/bytes.ts';
import { rangeOfPrefix } from '../../../../src/model/key-range.ts';
import type { WatchEvents } from '../../../../src/model/range-request.ts';
import { formatVersion } from '../../../../src/model/version.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';
import { numberedKeys, storeKeys } from '../../../support/workloads/stored-keys.ts';

const range = rangeOfPrefix(encodeText('k'));
const keys = numberedKeys('k', 150);
const large = 'x'.repeat(200_000);

/** Mirrors the range, and checks that no version regresses. */
class Mirror {
  readonly live = new Map<string, string>();
  readonly #versions = new Map<string, string>();
  /** The live keys at each restart. */
  readonly restarts: string[][] = [];
  currents = 0;
  position: Uint8Array | undefined;

  async follow(cluster: SimulatedCluster, pause: (events: number) => unknown, until = () => false) {
    const query = { range, includesCurrent: true, position: this.position };
    for await (const events of cluster.engine('replica0').parts.watches.watch(query)) {
      this.#apply(events);
      if (until()) return;
      await pause(events.changes.length);
    }
  }

  #apply({ changes, position, isCurrent, isRestart }: WatchEvents): void {
    if (isRestart) {
      this.restarts.push([...this.live.keys()]);
      this.live.clear();
    }
    for (const { key, record } of changes) {
      const [name, version] = [decodeText(key) ?? '', formatVersion(record?.version)];
      assert.ok(version >= (this.#versions.get(name) ?? ''));
      this.#versions.set(name, version);
      if (record?.value) this.live.set(name, version);
      else this.live.delete(name);
    }
    if (isCurrent) this.currents++;
    this.position = position;
  }
}

function write(cluster: SimulatedCluster, key: string, text: string | undefined) {
  const value = text === undefined ? undefined : textValue(text);
  const options = { level: 'ALL', timeoutMs: 2_000, isExplained: false } as const;
  const { coordinator } = cluster.engine('replica1').parts;
  return coordinator.write({ key: encodeText(key), value, ...options });
}

async function assertConverges(cluster: SimulatedCluster, mirror: Mirror): Promise<void> {
  const fresh = new Mirror();
  void fresh.follow(cluster, () => undefined);
  await cluster.time.advance(10_000);
  assert.deepEqual(mirror.live, fresh.live);
}

describe('a watcher that writes outpace during its snapshot', () => {
  for (const resumes of [false, true]) {
    it(`becomes current and misses no change (resumes: ${resumes})`, async () => {
      const cluster = await SimulatedCluster.start({ nodes: 3 });
      const { time } = cluster;
      await storeKeys(cluster, keys, large);
      const mirror = new Mirror();
      const pause = (events: number) => time.sleep(25 * events);
      void mirror.follow(cluster, pause, () => resumes && mirror.currents > 0);
      for (let count = 0; count < 1_500 && mirror.currents === 0; count++) {
        const key = cluster.random.pick(keys.slice(0, 100));
        await time.settle(write(cluster, key, count % 7 === 0 ? undefined : large));
        await time.advance(5);
      }
      assert.deepEqual([mirror.currents, mirror.restarts.length], [1, 0]);
      assert.ok(keys.slice(100).every((key) => mirror.live.has(key)));
      if (resumes) void mirror.follow(cluster, pause);
      await assertConverges(cluster, mirror);
      await time.settle(write(cluster, 'k-later', 'x'));
      await time.advance(100);
      assert.ok(mirror.live.has('k-later'));
      assert.deepEqual([mirror.currents, mirror.restarts.length], [resumes ? 2 : 1, 0]);
    });
  }

  it('receives every key before it restarts, if the changed keys overflow too', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const { time } = cluster;
    await storeKeys(cluster, keys, large);
    const mirror = new Mirror();
    const stall = time.sleep(20_000);
    void mirror.follow(cluster, () => stall);
    await time.advance(500);
    const changed = [...numberedKeys(`k${'!'.repeat(1_000)}`, 9_000), ...keys.slice(100)];
    while (changed.length > 0)
      await time.settle(Promise.all(changed.splice(0, 100).map((key) => write(cluster, key, 'x'))));
    await time.until(() => mirror.currents > 0, 60_000);
    assert.equal(mirror.restarts.length, 1);
    assert.ok(keys.every((key) => mirror.restarts[0]?.includes(key)));
    await assertConverges(cluster, mirror);
  });
});

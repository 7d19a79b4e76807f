/** A mirror of constantly changing keys while nodes are killed and paused. */

import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { QuorateClient } from '../../../src/client/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { until } from '../../support/processes.ts';
import { SeededRandom } from '../../support/simulated-time.ts';

it('a mirror converges despite node failures and never returns to an older value', async () => {
  await using cluster = await TestCluster.start();
  const client = await cluster.connect({ timeoutMs: 10_000 });
  const mirror = client.mirror<number>('m:');
  await mirror.ready;
  const newest = new Map<string, number>();
  mirror.on('change', ({ key, value }) => {
    if (value === undefined) return;
    assert.ok(value > (newest.get(key) ?? 0), `${key} goes back to ${value}`);
    newest.set(key, value);
  });
  const random = new SeededRandom(1);
  const stopping = new AbortController();
  const writers = Array.from({ length: 4 }, (_, writer) =>
    write(client, `m:${writer}`, random, stopping.signal),
  );
  for (let round = 0; round < 2; round++) {
    for (const node of cluster.nodes) {
      const [begin, end] =
        round === 0 ? (['kill', 'restart'] as const) : (['pause', 'resume'] as const);
      await cluster[begin](node);
      await sleep(random.below(1_000));
      await cluster[end](node);
    }
  }
  await until('most keys were written', () => newest.size > 30).finally(() => stopping.abort());
  await Promise.all(writers);
  const endMs = performance.now() + 20_000;
  for (;;) {
    const listed: Record<string, number> = {};
    for await (const { key, value } of client.list<number>({ prefix: 'm:' })) listed[key] = value;
    const mirrored = Object.fromEntries(mirror);
    if (isDeepStrictEqual(mirrored, listed)) break;
    if (performance.now() > endMs) assert.deepEqual(mirrored, listed);
    await sleep(50);
  }
});

/** Puts growing numbers under ten keys, and deletes some of them. */
async function write(
  client: QuorateClient,
  prefix: string,
  random: SeededRandom,
  signal: AbortSignal,
): Promise<void> {
  for (let number = 1; !signal.aborted; number++) {
    const key = `${prefix}:${random.below(10)}`;
    const writing = random.below(5) === 0 ? client.delete(key) : client.put(key, number);
    // A write with unknown outcome may apply late, but never twice.
    await writing.catch(() => undefined);
    await sleep(random.below(20));
  }
}

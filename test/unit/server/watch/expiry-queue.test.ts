import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ExpiryQueue } from '../../../../src/server/watch/expiry-queue.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';

it('finds the earliest expiry after any additions and deletions', () => {
  const random = new SeededRandom(1);
  const queue = new ExpiryQueue();
  const model = new Map<string, number>();
  for (let step = 0; step < 5_000; step++) {
    const mapKey = (random.below(4) === 0 && queue.first?.mapKey) || String(random.below(100));
    queue.delete(mapKey);
    if (!model.delete(mapKey)) {
      const expireTimeMs = step + random.below(500);
      queue.add(mapKey, expireTimeMs);
      model.set(mapKey, expireTimeMs);
    }
    assert.equal(queue.size, model.size);
    if (model.size > 0) assert.equal(queue.first?.expireTimeMs, Math.min(...model.values()));
  }
});

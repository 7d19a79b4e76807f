import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FailureDetector } from '../../../../src/client/routing/failure-detector.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

/** Whether a node that completes no response for 10 s is reported as frozen. */
async function isFrozenAt(bytesPerMs: number): Promise<boolean> {
  const time = new SimulatedTime();
  const detector = new FailureDetector({
    clock: new SimulatedHost(time),
    silenceMsMax: () => 50,
    silentSinceMs: () => 0,
    receivedBytes: () => time.nowMs * bytesPerMs,
    probe: () => new Promise(() => undefined),
    onFrozen: () => undefined,
  });
  detector.start();
  await time.advance(10_000);
  return detector.isFrozen;
}

describe('the failure detector', () => {
  it('trusts a node whose response is still arriving', async () => {
    assert.equal(await isFrozenAt(32), false);
  });

  it('reports a silent node, even behind a proxy that sends control frames', async () => {
    assert.deepEqual([await isFrozenAt(0), await isFrozenAt(1)], [true, true]);
  });
});

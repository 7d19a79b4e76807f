import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../src/base/bytes.ts';
import { versionAfter } from '../../../src/model/version.ts';
import { SimulatedCluster, textValue } from '../../support/simulated-cluster.ts';

const key = 7;
const keyBytes = Uint8Array.of(key);
const create = (text: string) =>
  ({ kind: 'write', condition: { kind: 'absent' }, value: textValue(text) }) as const;

async function start() {
  const cluster = await SimulatedCluster.start({ nodes: 3, isAudited: true });
  const { version } = await cluster.put('replica0', key, 'first');
  /** Stores a record behind the coordinators' backs. */
  const plant = (text: string, requestId: string) => {
    const origin = { madeAt: version.clock, requestId, keyAbsentSince: undefined };
    const record = { version: versionAfter(version), value: textValue(text), origin };
    return cluster.give('replica1', keyBytes, record);
  };
  return { cluster, plant, problems: () => cluster.audit.problems().join('\n') };
}

describe('the audit of a simulated cluster', () => {
  for (const [what, text, requestId] of [
    ['request ID', 'other', 'denied'],
    ['value', 'second', 'other'],
  ] as const) {
    it(`recognizes a write that a coordinator denied by its ${what}`, async () => {
      const { cluster, plant, problems } = await start();
      await cluster.writeIf('replica0', key, create('second'), { requestId: 'denied' });
      await plant(text, requestId);
      assert.match(problems(), /reported as not applied/);
    });
  }

  it('recognizes a put that was refused', async () => {
    const { cluster, plant, problems } = await start();
    cluster.kill('replica2');
    await cluster.time.advance(2_000);
    await assert.rejects(cluster.put('replica0', key, 'second', 'ALL'), { mayHaveApplied: false });
    await plant('second', 'other');
    assert.match(problems(), /reported as not applied/);
  });

  it('lets a caller send a denied write again', async () => {
    const { cluster, problems } = await start();
    const write = () => cluster.writeIf('replica0', key, create('second'), { requestId: 'r' });
    assert.equal((await write()).isApplied, false);
    await cluster.delete('replica0', key);
    assert.equal((await write()).isApplied, true);
    assert.equal(problems(), '');
  });

  it('takes denials from a workload', async () => {
    const { cluster, problems } = await start();
    cluster.audit.deny(keyBytes, { value: encodeText('first') });
    assert.match(problems(), /reported as not applied/);
  });

  it('fails if it has observed nothing', () => {
    assert.equal(new SimulatedCluster().audit.problems().length, 1);
  });
});

import assert from 'node:assert/strict';
import { constants } from 'node:os';
import { describe, it } from 'node:test';
import { unusable } from '../../../../../src/server/storage/directory/refusal.ts';
import { noStoredRing } from '../../../../../src/server/storage/state/stored-ring.ts';
import { SimulatedDisk } from '../../../../support/disk/simulated-disk.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';
import { plain, sampleState } from '../state/states.ts';

function setUp() {
  const time = new SimulatedTime();
  const random = new SeededRandom(1);
  const disk = new SimulatedDisk(random, () => 10);
  const open = () =>
    time.settle(disk.open({ clock: new SimulatedHost(time), node: 'replica0', random }));
  return { time, disk, open };
}

describe('a state that a killed process has not flushed', () => {
  for (const isRebuilding of [false, true]) {
    const start = isRebuilding ? ', in a resumed rebuild' : '';
    it(`survives a power loss once the next process has read it${start}`, async () => {
      const { time, disk, open } = setUp();
      const restart = () => {
        if (isRebuilding) disk.rebuild();
        return open();
      };
      void (await restart()).stateFile.write(sampleState(1));
      await time.advance(1);
      for (const crash of ['cached', 'lost'] as const) {
        disk.fileSystem.crash(crash);
        assert.deepEqual(plain((await restart()).stateFile.read()), plain(sampleState(1)));
      }
    });
  }
});

describe('a ring that a killed process has not flushed', () => {
  it('survives a power loss once the next process has read it', async () => {
    const { time, disk, open } = setUp();
    const ring = { ...noStoredRing, formerCluster: '0123456789abcdef0123456789abcdef' };
    void (await open()).ringFile.write(ring);
    await time.advance(1);
    for (const crash of ['cached', 'lost'] as const) {
      disk.fileSystem.crash(crash);
      assert.equal((await open()).ringFile.read().formerCluster, ring.formerCluster);
    }
  });
});

describe('a journal frame that a killed process has not flushed, as on macOS', () => {
  it('survives a power loss once the next process has recovered it', async () => {
    const { time, disk, open } = setUp();
    disk.fileSystem.isWriteThroughDurable = false;
    const key = Buffer.from('key');
    void (await open()).tables.write([{ table: 'data', key, value: Uint8Array.of(7) }]);
    await time.advance(1);
    for (const crash of ['cached', 'lost'] as const) {
      disk.fileSystem.crash(crash);
      assert.deepEqual((await open()).tables.get('data', key), Uint8Array.of(7));
    }
  });
});

describe('an I/O error that LMDB reports by its number', () => {
  it('is blamed on the disk', () => {
    const cause = Object.assign(new Error('Input/output error'), { code: constants.errno.EIO });
    assert.match(unusable('/data', cause).message, /repair its disk/);
  });
});

describe('a state file that cannot be flushed', () => {
  async function withFailingFile() {
    const { disk, open } = setUp();
    const { dataId } = await open();
    disk.fileSystem.crash('kept');
    disk.fileSystem.fail('state', 1);
    return { disk, open, dataId };
  }

  it('fails an ordinary start, and the next start finds the same data', async () => {
    const { open, dataId } = await withFailingFile();
    await assert.rejects(open(), /EIO.*repair its disk/);
    assert.equal((await open()).dataId, dataId);
  });

  it('does not stop a rebuild, which discards the file', async () => {
    const { disk, open, dataId } = await withFailingFile();
    disk.rebuild();
    const rebuilding = await open();
    assert.ok(rebuilding.isRebuilding);
    assert.deepEqual(rebuilding.stateFile.read().provenance.replaced, [dataId]);
  });
});

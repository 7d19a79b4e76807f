import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedDisk } from '../../../support/disk/simulated-disk.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';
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
    await assert.rejects(open(), /EIO.*repair or replace its disk/);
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

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import type { DataDirectory } from '../../../../src/server/storage/directory/data-directory.ts';
import { initialNodeState } from '../../../../src/server/storage/state/node-state.ts';
import { dataPath, SimulatedDisk } from '../../../support/disk/simulated-disk.ts';
import type { UnsyncedFate } from '../../../support/disk/simulated-file.ts';
import { testSeed } from '../../../support/seed.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const powerLosses: readonly UnsyncedFate[] = ['lost', 'kept', 'torn', 'cached'];
const key = encodeText('key');
const state = { ...initialNodeState, ceiling: 77n };

/** A data directory on a simulated disk, without the rest of a node. */
class Machine {
  readonly time = new SimulatedTime();
  readonly disk: SimulatedDisk;
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.disk = new SimulatedDisk(this.#random, () => 1);
  }

  open(): Promise<DataDirectory> {
    const clock = new SimulatedHost(this.time);
    return this.time.settle(this.disk.open({ clock, node: 'replica0', random: this.#random }));
  }

  /** Stores one row and a state. */
  async fill(): Promise<DataDirectory> {
    const directory = await this.open();
    await this.time.settle(directory.tables.write([{ table: 'meta', key, value: key }]));
    await this.time.settle(directory.stateFile.write(state));
    return directory;
  }
}

interface Procedure {
  prepare(machine: Machine): Promise<unknown>;
  readonly expected: { hasRow: boolean; ceiling: bigint; isRebuilding: boolean };
}

const procedures: Record<string, Procedure> = {
  'a first start': {
    prepare: () => Promise.resolve(),
    expected: { hasRow: false, ceiling: 0n, isRebuilding: false },
  },
  'a start with --rebuild': {
    prepare: (machine) => machine.fill().then(() => machine.disk.rebuild()),
    expected: { hasRow: false, ceiling: state.ceiling, isRebuilding: true },
  },
  'a start with --restore': {
    async prepare(machine) {
      const directory = await machine.fill();
      const readState = () => ({ state, ring: undefined });
      await machine.time.settle(directory.writeSnapshot('/snapshot', readState));
      machine.disk.fileSystem.crash('lost');
      machine.disk.restore(machine.disk.copyFolder('/snapshot'));
    },
    expected: { hasRow: true, ceiling: state.ceiling, isRebuilding: false },
  },
};

describe('a data directory', () => {
  for (const [name, { prepare, expected }] of Object.entries(procedures)) {
    it(`survives a power loss at any step of ${name}`, async () => {
      for (const fate of powerLosses) {
        for (let step = 1, isInterrupted = true; isInterrupted; step++) {
          const machine = new Machine(testSeed + step - 1);
          await prepare(machine);
          const { fileSystem } = machine.disk;
          fileSystem.fail('blocking', step);
          const [first] = await Promise.allSettled([machine.open()]);
          isInterrupted = first.status === 'rejected';
          assert.ok(isInterrupted || step > 5, 'the start has several steps');
          fileSystem.heal();
          fileSystem.crash(fate);
          const { dataId } = await machine.open();
          fileSystem.crash('lost');
          const { tables, stateFile, isRebuilding, identity } = await machine.open();
          const hasRow = tables.get('meta', key) !== undefined;
          const found = { hasRow, ceiling: stateFile.read().ceiling, isRebuilding };
          assert.deepEqual(found, expected, `${fate} at step ${step}`);
          assert.ok(!fileSystem.volume.list(dataPath).includes('creating'));
          assert.equal(identity.dataId, dataId, `${fate} at step ${step}`);
        }
      }
    });
  }
});

/** A cluster whose three nodes each have a different kind of file system, on a {@link LoopDisk}. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, readFileSync, watch, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { QuorateClient } from '../../../src/client/index.ts';
import { ProcessCluster } from '../../support/processes.ts';
import { fileSystemKinds, LoopDisk } from './loop-disk.ts';

export class LoopDiskCluster extends ProcessCluster {
  /** The nodes on which a cut has destroyed a file that was not fsynced, which proves that cuts work. */
  readonly nodesWithLoss = new Set<string>();
  readonly disks: readonly LoopDisk[] = fileSystemKinds.map(
    (kind, index) => new LoopDisk(join(this.folder.path, `disk${index}`), kind),
  );
  #cuts = 0;

  /** The node must create both levels durably. */
  override directory(name: string): string {
    return join(this.#diskOf(name).path, 'quorate', 'data');
  }

  connect(names: readonly string[] = this.names): Promise<QuorateClient> {
    const url = `quorate://${names.map((name) => this.address(name))}`;
    return QuorateClient.connect(url, { timeoutMs: 10_000, connectTimeoutMs: 30_000 });
  }

  async powerOn(names: readonly string[]): Promise<void> {
    await Promise.all(names.map((name) => this.restart(name)));
  }

  /** Freezes all the nodes, cuts the power of their disks, and mounts the disks again. */
  async powerOff(names: readonly string[]): Promise<void> {
    for (const name of names) this.pause(name);
    const cut = ++this.#cuts;
    const canaryOf = (disk: LoopDisk) => join(disk.path, `canary${cut}`);
    for (const disk of names.map((name) => this.#diskOf(name))) {
      writeFileSync(canaryOf(disk), 'unsynced');
      // Another program's fsync commits the names and sizes of files, but not their data.
      if (cut % 3 === 0) writeFileSync(join(disk.path, `other${cut}`), 'synced', { flush: true });
      disk.cutPower();
    }
    await Promise.all(names.map((name) => this.kill(name)));
    for (const name of names) {
      const disk = this.#diskOf(name);
      await disk.unmount();
      disk.mount();
      const canary = canaryOf(disk);
      if (!existsSync(canary) || readFileSync(canary, 'utf8') !== 'unsynced')
        this.nodesWithLoss.add(name);
    }
  }

  /** Resolves when the node next writes to its database, as in a checkpoint or a journal replay. */
  async untilDatabaseWrite(name: string): Promise<void> {
    const watcher = watch(join(this.directory(name), 'data.mdb'));
    await once(watcher, 'change', { signal: AbortSignal.timeout(60_000) }).finally(() =>
      watcher.close(),
    );
  }

  override async stop(): Promise<void> {
    await Promise.all(this.names.map((name) => this.kill(name)));
    await Promise.all(this.disks.map((disk) => disk.unmount()));
    await super.stop();
  }

  #diskOf(name: string): LoopDisk {
    return this.disks[this.names.indexOf(name)] ?? assert.fail(`there is no node ${name}`);
  }
}

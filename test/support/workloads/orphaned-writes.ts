import { bytesToMapKey } from '../../../src/base/bytes.ts';
import { formatVersion, type Version } from '../../../src/model/version.ts';
import type { SimulatedHost } from '../simulated-time.ts';

/**
 * Finds writes that no replica had stored when their coordinator crashed, but that a slow disk stored
 * later. Such a write was never acknowledged. The repair that follows the crash may run before the write
 * is stored, so only a read or anti-entropy copies it to the other replicas.
 */
export class OrphanedWrites {
  readonly #hosts = new Map<string, SimulatedHost>();
  /** The coordinator's process until the write is first stored, and then whether that process was dead. */
  readonly #writes = new Map<string, SimulatedHost | boolean | undefined>();

  addProcess(node: string, host: SimulatedHost): void {
    this.#hosts.set(node, host);
  }

  addReceived(key: Uint8Array, version: Version): void {
    const id = idOf(key, version);
    if (!this.#writes.has(id)) this.#writes.set(id, this.#hosts.get(version.node));
  }

  addStored(key: Uint8Array, version: Version): void {
    const id = idOf(key, version);
    const coordinator = this.#writes.get(id);
    if (typeof coordinator !== 'boolean') this.#writes.set(id, coordinator?.isDead ?? false);
  }

  has(key: Uint8Array, version: Version): boolean {
    return this.#writes.get(idOf(key, version)) === true;
  }
}

function idOf(key: Uint8Array, version: Version): string {
  return `${formatVersion(version)} ${bytesToMapKey(key)}`;
}

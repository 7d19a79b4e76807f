import type { Clock } from '../../../src/runtime/clock.ts';
import type { JournalFile } from '../../../src/server/storage/tables/journal.ts';

/** A simulated journal file. A power cut tears the in-flight write at sector boundaries. */
export class PowerCutJournalFile implements JournalFile {
  readonly #clock: Clock;
  readonly bytes: Uint8Array;
  #writing: { readonly bytes: Uint8Array; readonly position: number } | undefined;
  #power = 0;

  constructor(clock: Clock, bytes: Uint8Array) {
    this.#clock = clock;
    this.bytes = bytes;
  }

  read(): Uint8Array {
    return new Uint8Array(this.bytes);
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    const power = this.#power;
    this.#writing = { bytes: new Uint8Array(bytes), position };
    await new Promise<void>((resolve) => this.#clock.schedule(1, resolve));
    if (power !== this.#power) return new Promise(() => undefined);
    this.bytes.set(this.#writing.bytes, position);
    this.#writing = undefined;
  }

  /** @param isKept whether a sector of the write under way has reached the disk. */
  cut(isKept: (sector: number) => boolean): void {
    this.#power++;
    const { bytes = new Uint8Array(), position = 0 } = this.#writing ?? {};
    for (let at = 0; at < bytes.length; at += sectorBytes) {
      const sector = bytes.subarray(at, at + sectorBytes);
      if (isKept(at / sectorBytes)) this.bytes.set(sector, position + at);
    }
    this.#writing = undefined;
  }

  flush(): Promise<void> {
    return Promise.resolve();
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

const sectorBytes = 512;

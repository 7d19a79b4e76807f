import {
  closeSync,
  constants,
  fdatasync,
  openSync,
  readFileSync,
  write,
  writeFileSync,
} from 'node:fs';
import type { JournalFile } from './journal.ts';

/**
 * The file of a journal. All of it is written when it is made, so it needs no room later, and a flush has
 * nothing but data to write. On Linux it is opened with O_DSYNC, so each write is its own flush. On macOS
 * O_DSYNC does not flush the drive's cache, so other platforms call `fdatasync`, which libuv maps to F_FULLFSYNC.
 */
export class DiskJournalFile implements JournalFile {
  readonly #path: string;
  readonly #descriptor: number;
  readonly #isWriteDurable: boolean;

  constructor(path: string, platform: NodeJS.Platform = process.platform) {
    this.#isWriteDurable = platform === 'linux';
    this.#path = path;
    this.#descriptor = openSync(
      path,
      constants.O_RDWR | (this.#isWriteDurable ? constants.O_DSYNC : 0),
    );
  }

  /** Makes the file, or makes it anew. It is durable when this returns, its name once the folder is flushed. */
  static create(path: string, contents: Uint8Array): void {
    writeFileSync(path, contents, { flush: true });
  }

  read(): Uint8Array {
    return readFileSync(this.#path);
  }

  write(bytes: Uint8Array, position: number): Promise<void> {
    return new Promise((resolve, reject) => {
      write(this.#descriptor, bytes, 0, bytes.length, position, (error, written) => {
        if (error !== null) reject(error);
        else if (written !== bytes.length)
          reject(new Error('the disk took only a part of a write'));
        else if (this.#isWriteDurable) resolve();
        else fdatasync(this.#descriptor, (failure) => (failure ? reject(failure) : resolve()));
      });
    });
  }

  close(): Promise<void> {
    closeSync(this.#descriptor);
    return Promise.resolve();
  }
}

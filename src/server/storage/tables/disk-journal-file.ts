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
 * The journal's file. It is fully preallocated, so appends need no disk space and no metadata
 * flush. On Linux, O_DSYNC makes each write durable. On macOS O_DSYNC does not flush the drive's
 * cache, so other platforms call `fdatasync`, which libuv maps to F_FULLFSYNC.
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

  /** Creates or overwrites the file durably. The caller must fsync the directory. */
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
        else if (written !== bytes.length) reject(new Error('short write to the journal'));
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

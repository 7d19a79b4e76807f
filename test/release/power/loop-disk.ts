/**
 * A file system on an image file, whose power can be cut. A cut shuts the file system down without
 * flushing its data or its log. It does not model torn sectors or a drive's volatile cache.
 * Needs root and a private mount namespace.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  realpathSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { until } from '../../support/processes.ts';

export interface FileSystemKind {
  readonly type: 'ext4' | 'xfs';
  readonly mountOptions: string;
}

export const fileSystemKinds = [
  { type: 'ext4', mountOptions: 'data=ordered' },
  { type: 'ext4', mountOptions: 'data=writeback' },
  { type: 'xfs', mountOptions: 'defaults' },
] as const satisfies readonly FileSystemKind[];

const imageBytes = 2 ** 30;

export class LoopDisk {
  /** The mount point. */
  readonly path: string;
  readonly #image: string;
  readonly #kind: FileSystemKind;

  /** Creates the directory `path` and an image beside it, and mounts the image there. */
  constructor(path: string, kind: FileSystemKind) {
    mkdirSync(path);
    this.path = realpathSync(path);
    this.#image = `${this.path}.img`;
    this.#kind = kind;
    writeFileSync(this.#image, '', { flag: 'wx' });
    truncateSync(this.#image, imageBytes);
    execFileSync(`mkfs.${kind.type}`, ['-q', this.#image]);
    this.mount();
  }

  mount(): void {
    const { type, mountOptions } = this.#kind;
    execFileSync('mount', ['-t', type, '-o', `loop,${mountOptions}`, this.#image, this.path]);
  }

  /** Also releases the loop device. The children of a killed node may hold files for a moment. */
  unmount(): Promise<void> {
    return until(`${this.path} is unmounted`, () => spawnSync('umount', [this.path]).status === 0);
  }

  flush(): void {
    execFileSync('sync', ['--file-system', this.path]);
  }

  /** All I/O fails until the next mount. @throws AssertionError if `path` is not on this disk's image. */
  cutPower(): void {
    // The check and the shutdown use one descriptor, so a change of mounts cannot come between them.
    const descriptor = openSync(this.path, 'r');
    try {
      assert.ok(imageOf(descriptor) === this.#image, `${this.path} is not on ${this.#image}`);
      // ext4 implements the same ioctl as XFS.
      execFileSync('xfs_io', ['-x', '-r', '-c', 'shutdown', '/proc/self/fd/3'], {
        stdio: ['ignore', 'pipe', 'pipe', descriptor],
      });
    } finally {
      closeSync(descriptor);
    }
  }
}

/** The backing file of the loop device that holds an open file; `undefined` for other devices. */
function imageOf(descriptor: number): string | undefined {
  const { dev } = fstatSync(descriptor);
  // Linux stores the major number between the two parts of the minor number.
  const [major, minor] = [(dev >>> 8) & 0xfff, (dev & 0xff) | ((dev >>> 20) << 8)];
  const path = `/sys/dev/block/${major}:${minor}/loop/backing_file`;
  return existsSync(path) ? readFileSync(path, 'utf8').trimEnd() : undefined;
}

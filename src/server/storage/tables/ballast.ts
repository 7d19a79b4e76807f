/**
 * Keeps a node recoverable at a disk quota, which `statfs` may not show.
 *
 * The ballast is a file of filler that holds back part of the quota. When a write fails for lack of space,
 * the file is deleted, which makes room for deletes even on a copy-on-write file system. The remaining quota
 * is then measured by test writes every 10 s. Once it has room for the ballast and for more data, the
 * ballast is written again.
 */
import { dirname, join } from 'node:path';
import type { Clock } from '../../../runtime/clock.ts';
import { isOutOfSpace } from '../../../runtime/out-of-space.ts';
import type { FileAccess } from './file-access.ts';

/** Operators may keep a file named `ballast` of their own, which must not be deleted. */
export const ballastFileName = 'quota-ballast';

interface BallastComponents {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly files: Pick<FileAccess, 'exists' | 'remove' | 'size' | 'space'>;
  /** Appends one mebibyte of incompressible data, creating the file if necessary. */
  readonly appendFiller: (path: string) => void;
}

/** The space that a quota leaves for the data file. */
export interface QuotaSpace {
  readonly sizeBytes: number;
  readonly freeBytes: number;
  /** The part of the quota to keep for deletes. */
  readonly reserveBytes: number;
}

const mebibyte = 1024 * 1024;
/** Room for the checkpoint of a full journal, which must succeed before any delete can. */
const ballastBytesMin = 8 * mebibyte;
const ballastBytesMax = 32 * mebibyte;
/** With less free space, the file system is the limit, and filler would only bring it closer. */
const freeBytesMin = 256 * mebibyte;
/** File systems charge writes in advance, and refund some of that after a failure. */
const exhaustedBelowBytes = 4 * mebibyte;
const measureEveryMs = 10_000;

export class Ballast {
  readonly #components: BallastComponents;
  readonly #dataPath: string;
  readonly #path: string;
  /** An eighth of the data, within limits. */
  #reserveBytes = mebibyte;
  #heldBytes: number | undefined;
  /** The size that the data file can reach; `undefined` unless a quota is near. */
  #limitBytes: number | undefined;
  #measuredAtMs = 0;

  constructor(components: BallastComponents, dataPath: string) {
    this.#components = components;
    this.#dataPath = dataPath;
    this.#path = join(dirname(dataPath), ballastFileName);
  }

  /** `undefined` unless a quota is nearly exhausted. */
  get quota(): QuotaSpace | undefined {
    const sizeBytes = this.#limitBytes;
    if (sizeBytes === undefined) return undefined;
    const freeBytes = Math.max(0, sizeBytes - this.#components.files.size(this.#dataPath));
    return { sizeBytes, freeBytes, reserveBytes: this.#reserveBytes };
  }

  /**
   * Grows the ballast by one mebibyte toward its target size, or measures a known quota again. Call it
   * periodically. If it throws for lack of space, the caller must {@link release}.
   *
   * @param freeBytes the free space that the file system reports.
   */
  maintain(dataBytes: number, freeBytes: number): void {
    const { appendFiller, clock, files } = this.#components;
    const eighthBytes = Math.floor(dataBytes / 8 / mebibyte) * mebibyte;
    this.#reserveBytes = Math.min(ballastBytesMax, Math.max(mebibyte, eighthBytes));
    if (this.#limitBytes !== undefined) {
      if (clock.monotonicMs() - this.#measuredAtMs >= measureEveryMs) this.release();
      return;
    }
    const heldBytes = files.size(this.#path);
    // The previous run or a writer of another file may have deleted the ballast for lack of space.
    const isMissing = heldBytes === 0 && (this.#heldBytes ?? dataBytes) >= mebibyte;
    if (isMissing || heldBytes > this.#targetBytes + mebibyte) return void this.release();
    this.#heldBytes = heldBytes;
    if (heldBytes + mebibyte > this.#targetBytes || freeBytes < freeBytesMin) return;
    appendFiller(this.#path);
    this.#heldBytes += mebibyte;
  }

  /**
   * Frees the ballast, and measures the remaining quota.
   *
   * @param hasCommitFailed without this evidence, a failure to create the file measures nothing,
   * because the file system may lack only inodes.
   * @returns whether a quota was exhausted.
   */
  release(hasCommitFailed = false): boolean {
    const { clock, files } = this.#components;
    this.#measuredAtMs = clock.monotonicMs();
    const releasedBytes = files.size(this.#path);
    files.remove(this.#path);
    this.#heldBytes = 0;
    const isVisible = files.space(this.#dataPath).freeBytes < freeBytesMin;
    const ampleBytes = Math.max(2 * this.#reserveBytes, ballastBytesMin + 2 * mebibyte);
    const fitted = isVisible ? undefined : this.#testWrite(ampleBytes);
    if (fitted === 'no-file' && !hasCommitFailed) return false;
    const leftBytes = fitted === 'no-file' ? 0 : fitted;
    this.#limitBytes = leftBytes === undefined ? undefined : files.size(this.#dataPath) + leftBytes;
    return leftBytes !== undefined && leftBytes - releasedBytes < exhaustedBelowBytes;
  }

  get #targetBytes(): number {
    return Math.max(ballastBytesMin, this.#reserveBytes);
  }

  /** @returns how many bytes fit; `undefined` if all do. */
  #testWrite(bytes: number): number | 'no-file' | undefined {
    const { appendFiller, files } = this.#components;
    try {
      for (let written = 0; written < bytes; written += mebibyte) appendFiller(this.#path);
      return undefined;
    } catch (error: unknown) {
      if (!isOutOfSpace(error)) throw error;
      return files.exists(this.#path) ? files.size(this.#path) : 'no-file';
    } finally {
      files.remove(this.#path);
    }
  }
}

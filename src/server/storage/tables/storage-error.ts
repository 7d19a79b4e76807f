/**
 * Why a write failed.
 *
 * - `NO_SPACE`: nothing was stored, and writes are rejected until space is available.
 * - `FAILED`: the outcome is unknown, and writes are rejected until the process restarts.
 */
export type StorageErrorCode = 'NO_SPACE' | 'FAILED';

/** A failed write. `cause` is the underlying system or LMDB error. */
export class StorageError extends Error {
  override readonly name = 'StorageError';
  readonly code: StorageErrorCode;

  constructor(code: StorageErrorCode, options?: ErrorOptions) {
    super(messages[code], options);
    this.code = code;
  }
}

const messages: Readonly<Record<StorageErrorCode, string>> = {
  NO_SPACE: 'No space is left on the disk',
  FAILED: 'The disk failed',
};

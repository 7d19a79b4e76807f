/**
 * Why a write failed. `NO_SPACE`: nothing of it is stored, and writes are refused until there is
 * space. `FAILED`: what is stored of it is unknown, and no write is accepted until the process has
 * restarted.
 */
export type StorageErrorCode = 'NO_SPACE' | 'FAILED';

/** A write that is not durable; `cause` is what the disk or the library said. */
export class StorageError extends Error {
  override readonly name = 'StorageError';
  readonly code: StorageErrorCode;

  constructor(code: StorageErrorCode, options?: ErrorOptions) {
    super(sentences[code], options);
    this.code = code;
  }
}

const sentences: Readonly<Record<StorageErrorCode, string>> = {
  NO_SPACE: 'No space is left on the disk',
  FAILED: 'The disk failed',
};

import { isSystemError } from './system-error.ts';

/** Whether an error, or its cause, is a full file system or an exhausted disk quota. */
export function isOutOfSpace(error: unknown): boolean {
  return isSystemError(error, 'ENOSPC') || isSystemError(error, 'EDQUOT');
}

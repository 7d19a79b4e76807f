import { constants } from 'node:os';

const names = ['ENOSPC', 'EDQUOT'] as const;

/**
 * Whether an error, or its cause, is a full file system or an exhausted disk quota. Node.js has no
 * name for EDQUOT and reports only the negated number. LMDB puts the number in `code`.
 */
export function isOutOfSpace(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const { code, errno }: Error & { readonly code?: unknown; readonly errno?: unknown } = error;
  const matches = (name: (typeof names)[number]): boolean =>
    code === name || code === constants.errno[name] || errno === -constants.errno[name];
  return names.some(matches) || isOutOfSpace(error.cause);
}

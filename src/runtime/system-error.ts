import { constants } from 'node:os';

/**
 * Whether an error, or its cause, is the named system error. Node.js has no name for some, such as EDQUOT,
 * and reports only the negated number. LMDB puts the number in `code`.
 */
export function isSystemError(error: unknown, name: keyof typeof constants.errno): boolean {
  if (!(error instanceof Error)) return false;
  const { code, errno }: Error & { readonly code?: unknown; readonly errno?: unknown } = error;
  const number = constants.errno[name];
  return code === name || code === number || errno === -number || isSystemError(error.cause, name);
}

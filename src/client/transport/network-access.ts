import { QuorateError } from '../../base/quorate-error.ts';

/** @throws QuorateError CONFIGURATION if the permission model of Node.js denies every connection. */
export function requireNetworkAccess(): void {
  if (process.permission?.has('net') !== false) return;
  const message = 'Node.js denies this process network access: add --allow-net to --permission';
  throw new QuorateError('CONFIGURATION', { mayHaveApplied: false }, message);
}

import { createHash } from 'node:crypto';
import type { Random } from '../runtime/random.ts';

/**
 * Secrets are made, not chosen: with 192 random bits nobody can guess one, however fast, so a plain hash
 * keeps it. For chosen passwords a hash would have to be slow, and each wrong guess would cost the node 40 ms.
 */
export function makeSecret(random: Random): string {
  const secret = Buffer.alloc(24);
  for (const offset of [0, 8, 16]) secret.writeBigUInt64BE(random.uint64(), offset);
  return secret.toString('base64url');
}

/** What is kept of a secret: its SHA-256 in hexadecimal. */
export function hashOf(secret: string): string {
  return createHash('sha256').update(secret).digest('hex');
}

import { createHash } from 'node:crypto';
import type { Random } from '../runtime/random.ts';

/**
 * Generates an API token. Its 192 random bits cannot be brute-forced, so a fast hash protects it.
 * User-chosen passwords would need a slow hash, costing the node 40 ms per wrong guess.
 */
export function makeSecret(random: Random): string {
  const secret = Buffer.alloc(24);
  for (const offset of [0, 8, 16]) secret.writeBigUInt64BE(random.uint64(), offset);
  return secret.toString('base64url');
}

/** The stored form of an API token: its SHA-256 in hexadecimal. */
export function hashOf(secret: string): string {
  return createHash('sha256').update(secret).digest('hex');
}

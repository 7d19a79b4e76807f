/** Reads the PEM format of RFC 7468. */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { QuorateError } from '../base/quorate-error.ts';

export interface PemContents {
  readonly certificates: readonly X509Certificate[];
  readonly keys: readonly KeyObject[];
}

/**
 * Parses the certificates and private keys in PEM text, ignoring indentation and text between blocks.
 *
 * @throws QuorateError CONFIGURATION for a truncated, damaged or encrypted block.
 */
export function parsePem(text: string, path: string): PemContents {
  if (/BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: 4,ENCRYPTED/.test(text)) {
    throw unusableFile(path, 'the private key is encrypted; decrypt it with openssl pkey');
  }
  const certificates: X509Certificate[] = [];
  const keys: KeyObject[] = [];
  for (const [, label = '', body = '', end] of text.matchAll(
    /-----BEGIN ([A-Z ]+)-----([^-]+)(-----END \1-----)?/g,
  )) {
    const isKey = label.endsWith('PRIVATE KEY');
    if (!isKey && label !== 'CERTIFICATE') continue;
    if (end === undefined) throw unusableFile(path, `a ${label} block is truncated`);
    const block = `-----BEGIN ${label}-----\n${body.trim().replace(/\s+/g, '\n')}\n${end}\n`;
    try {
      if (isKey) keys.push(createPrivateKey(block));
      else certificates.push(new X509Certificate(block));
    } catch (error: unknown) {
      throw unusableFile(path, `a ${label} block is malformed (${(error as Error).message})`);
    }
  }
  return { certificates, keys };
}

export function unusableFile(path: string, reason: string): QuorateError {
  return new QuorateError('CONFIGURATION', { path }, `cannot use ${path} for TLS: ${reason}`);
}

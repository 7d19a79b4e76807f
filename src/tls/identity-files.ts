import { QuorateError } from '../base/quorate-error.ts';
import { readTextFile } from '../runtime/text-file.ts';
import { type PemContents, parsePem, unusableFile } from './pem.ts';
import { buildIdentity, type TlsIdentity } from './tls-identity.ts';

/** Paths of the PEM files that enable TLS. Nodes and clients reload them for new connections. */
export interface IdentityFiles {
  /**
   * A certificate with its intermediates. The file may also hold the key and the CA, as those from
   * `quorate certificates` do, or only the CA for a client without a certificate.
   */
  readonly certificate?: string | undefined;
  /** The private key, if `certificate` does not contain it. */
  readonly tlsKey?: string | undefined;
  /** The root or intermediate CAs to trust, instead of those in `certificate`. */
  readonly tlsCa?: string | undefined;
}

/** @throws QuorateError CONFIGURATION naming the file and the cause. */
export function readIdentity({ certificate, tlsKey, tlsCa }: IdentityFiles): TlsIdentity {
  const trusted =
    tlsCa === undefined ? undefined : buildIdentity({ ...readPem(tlsCa), keys: [] }, tlsCa);
  if (certificate === undefined) {
    if (trusted !== undefined && tlsKey === undefined) return trusted;
    throw new QuorateError('CONFIGURATION', {}, '--tls-key (tlsKey) requires a certificate');
  }
  const bundle = readPem(certificate);
  const { keys } = tlsKey === undefined ? bundle : readPem(tlsKey);
  if (keys.length === 0 && (tlsKey ?? tlsCa) !== undefined) {
    throw unusableFile(tlsKey ?? certificate, 'found no private key; pass its file with --tls-key');
  }
  const source = tlsKey === undefined ? certificate : `${certificate} with ${tlsKey}`;
  return buildIdentity({ ...bundle, keys }, source, trusted?.authorities);
}

function readPem(path: string): PemContents {
  // Other libraries take the PEM text itself, and errors about a file repeat its path.
  if (/-----BEGIN|LS0tLS1CRUdJT/.test(path)) {
    const message = 'a certificate, key or CA must be given as the path of a file, not as PEM text';
    throw new QuorateError('CONFIGURATION', {}, message);
  }
  return parsePem(readTextFile(path), path);
}

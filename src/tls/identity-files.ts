import { QuorateError } from '../base/quorate-error.ts';
import { decodeFile } from '../runtime/text-encoding.ts';
import { readTextFile } from '../runtime/text-file.ts';
import { type PemContents, parsePem, unusableFile } from './pem.ts';
import { buildIdentity, type TlsIdentity } from './tls-identity.ts';

/** The path of a PEM file, or its contents. */
export type PemSource = string | Uint8Array;

/** The PEM files that enable TLS. Nodes and clients reload each path for new connections. */
export interface IdentityFiles<Pem extends PemSource = string> {
  /**
   * A certificate with its intermediates. The file may also hold the key and the CA, as those from
   * `quorate certificates` do, or only the CA for a client without a certificate.
   */
  readonly certificate?: Pem | undefined;
  /** The private key, if `certificate` does not contain it. */
  readonly tlsKey?: Pem | undefined;
  /** The root or intermediate CAs to trust, instead of those in `certificate`. */
  readonly tlsCa?: Pem | undefined;
}

/** @throws QuorateError CONFIGURATION naming the file and the cause. */
export function readIdentity(files: IdentityFiles<PemSource>): TlsIdentity {
  const [certificate, tlsKey, tlsCa] = (['certificate', 'tlsKey', 'tlsCa'] as const).map(
    (option) => (files[option] === undefined ? undefined : readPem(files[option], option)),
  );
  const trusted = tlsCa && buildIdentity({ ...tlsCa, keys: [] }, tlsCa.name);
  if (certificate === undefined) {
    if (trusted !== undefined && tlsKey === undefined) return trusted;
    throw new QuorateError('CONFIGURATION', {}, '--tls-key (tlsKey) requires a certificate');
  }
  const { keys, name } = tlsKey ?? certificate;
  if (keys.length === 0 && (tlsKey ?? tlsCa) !== undefined) {
    throw unusableFile(name, 'found no private key; pass its file with --tls-key');
  }
  const source = tlsKey === undefined ? name : `${certificate.name} with ${name}`;
  return buildIdentity({ ...certificate, keys }, source, trusted?.authorities);
}

/** Whether a text is key material and not a path: PEM, PEM in base64, or the body of a PEM block. */
export function isKeyMaterial(text: string): boolean {
  // A body starts with the tag of a DER sequence and, unlike a file name, has no dot.
  return /-----BEGIN|PRIVATE KEY--|LS0tLS1CRUdJT|(^|\n)\s*M[A-Za-z\d+/]{60}[^.]*$/.test(text);
}

/** How messages refer to a source. They never show its contents, which may include a private key. */
export function sourceName(source: PemSource, option: keyof IdentityFiles): string {
  return typeof source === 'string' ? source : `the ${option} option`;
}

function readPem(
  source: PemSource,
  option: keyof IdentityFiles,
): PemContents & { readonly name: string } {
  // Errors about a file repeat its path.
  if (typeof source === 'string' && isKeyMaterial(source)) {
    const message = 'a certificate, key or CA must be given as the path of a file, not as PEM text';
    throw new QuorateError('CONFIGURATION', {}, message);
  }
  const name = sourceName(source, option);
  const text = typeof source === 'string' ? readTextFile(source) : decodeFile(source, name);
  return { ...parsePem(text, name), name };
}

import { type CertificateName, formatCertificateName } from '../../model/certificate-name.ts';
import { FollowedFile } from '../../runtime/followed-file.ts';
import { checkReplacement, defectsOf } from '../../tls/defects.ts';
import { type IdentityFiles, readIdentity } from '../../tls/identity-files.ts';
import { unusableFile } from '../../tls/pem.ts';
import type { TlsIdentity } from '../../tls/tls-identity.ts';
import type { NodeContext } from '../protocol/node-context.ts';

/**
 * Loads a node's TLS files and follows their replacements.
 *
 * @throws QuorateError CONFIGURATION if the files are unusable or belong to another node.
 */
export function followNodeIdentity(
  { clock, logger }: Pick<NodeContext, 'clock' | 'logger'>,
  name: CertificateName,
  files: IdentityFiles & { readonly certificate: string },
): FollowedFile<TlsIdentity> {
  const path = files.certificate;
  const paths = [path, files.tlsKey, files.tlsCa].filter((each) => each !== undefined);
  return new FollowedFile<TlsIdentity>({ clock, logger }, paths, (previous) => {
    const identity = readIdentity(files);
    requireName(identity, formatCertificateName(name), path);
    if (previous !== undefined) checkReplacement(previous, identity, path, clock.realtimeMs());
    for (const reason of defectsOf(identity, clock.realtimeMs())) {
      logger.warn("peers or clients may reject this node's certificate", { path, reason });
    }
    return identity;
  });
}

function requireName({ own }: TlsIdentity, expected: string, path: string): void {
  if (own === undefined)
    throw unusableFile(path, 'found no private key; pass its file with --tls-key');
  if (own.name === undefined) {
    throw unusableFile(
      path,
      `the certificate needs the subject alternative name URI:${expected}, and no other quorate:// URI`,
    );
  }
  const found = formatCertificateName(own.name);
  if (found !== expected)
    throw unusableFile(path, `it has the certificate of ${found}, and this is ${expected}`);
}

/**
 * The identity in a certificate's URI SAN: `quorate://CLUSTER/node/replica0` or
 * `quorate://CLUSTER/user/ada`. The kind prevents a user from impersonating a node of the same
 * name.
 */
export interface CertificateName {
  readonly cluster: string;
  readonly kind: 'node' | 'user';
  readonly name: string;
}

/** The URI of a name. */
export function formatCertificateName({ cluster, kind, name }: CertificateName): string {
  return `quorate://${cluster}/${kind}/${name}`;
}

const uriPrefix = 'URI:quorate://';
const pattern = /^URI:quorate:\/\/([A-Za-z0-9._-]{1,63})\/(node|user)\/([A-Za-z0-9._+@-]{1,128})$/;

/**
 * Finds the name in a certificate.
 *
 * @param alternativeNames all its names, as Node lists them: `URI:quorate://…, IP Address:10.0.0.1`.
 * @returns `undefined` unless the certificate has exactly one Quorate identity.
 */
export function parseCertificateName(alternativeNames = ''): CertificateName | undefined {
  const [only, ...others] = alternativeNames
    .split(', ')
    .filter((each) => each.startsWith(uriPrefix));
  const [, cluster, kind, name] = pattern.exec(only ?? '') ?? [];
  if (cluster === undefined || name === undefined || others.length > 0) return undefined;
  return { cluster, kind: kind as CertificateName['kind'], name };
}

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Credentials } from '../../client/transport/credentials.ts';
import { withUser } from '../../config/users-file.ts';
import type { NodeAddress } from '../../model/node-address.ts';
import { replaceFile } from '../../runtime/replace-file.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { SystemRandom } from '../../runtime/system-random.ts';
import { CertificateFolder } from '../../tls/certificate-folder.ts';
import { hashOf, makeSecret } from '../../tls/secret.ts';
import { rootDefault } from '../framework/data-flags.ts';

/** The files that `quorate cluster --secure` creates or reuses. */
export interface LocalSecurity {
  /** The users file. */
  readonly users: string;
  /** Returns the path of a node's certificate, issuing it if necessary. */
  readonly certificateOf: (node: NodeAddress) => string;
  /** The CA certificate, for third-party clients. */
  readonly authority: string;
  /** The file with the API token of {@link adminName}. */
  readonly secretFile: string;
  /** The admin's credentials. */
  readonly credentials: Credentials & { readonly certificate: string };
}

export const adminName = 'admin';

/** The security directory and the users file of a local cluster. */
export function securityPaths(dataDir: string = rootDefault): {
  readonly directory: string;
  readonly users: string;
} {
  const directory = join(dataDir, 'security');
  return { directory, users: join(directory, 'users.txt') };
}

/** Creates any missing certificates and, if absent, a users file with one admin. */
export function prepareSecurity(
  dataDir: string | undefined,
  replicas: readonly NodeAddress[],
  clusterName: string,
  warn: (message: string) => void,
): LocalSecurity {
  const { directory, users } = securityPaths(dataDir);
  const random = new SystemRandom();
  const certificates = new CertificateFolder(
    { clock: new SystemClock(), random, warn },
    directory,
    clusterName,
  );
  certificates.complete(replicas, [adminName]);
  const secretFile = join(directory, 'admin-secret.txt');
  if (!existsSync(users)) {
    const secret = makeSecret(random);
    replaceFile(secretFile, `${secret}\n`, 0o600, warn);
    const admin = { name: adminName, roles: 'admin', secretHash: hashOf(secret) };
    replaceFile(users, withUser('', users, admin), 0o644, warn);
  }
  return {
    users,
    secretFile,
    certificateOf: (node) => {
      certificates.complete([node], []);
      return certificates.pathOf('node', node.name);
    },
    authority: certificates.pathOf('authority', ''),
    credentials: { certificate: certificates.pathOf('user', adminName) },
  };
}

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Credentials } from '../../src/client/transport/credentials.ts';
import { SystemRandom } from '../../src/runtime/system-random.ts';
import { readIdentity } from '../../src/tls/identity-files.ts';
import { issueCertificate } from '../../src/tls/issue.ts';
import { tlsOptions } from '../../src/tls/tls-identity.ts';

/** The user whose certificate `ProcessCluster` issues. */
export const clientUser = 'tester';
const backdatedMs = 60_000;

/** A client's certificate, key and CA, as options of `node:tls`. */
export type ClientTls = ReturnType<typeof tlsOptions>;

/** Reads the client's certificate file, if there is one. */
export function clientTlsOf({ certificate }: Credentials): ClientTls | undefined {
  return certificate === undefined ? undefined : tlsOptions(readIdentity({ certificate }));
}

/** Atomically writes a client certificate from the CA of the cluster in `folder`. */
export function writeClientCertificate(folder: string, path: string, untilMs: number): void {
  const read = (name: string) => readFileSync(join(folder, 'certificates', name), 'utf8');
  const authority = { certificate: read('authority.crt'), key: read('authority.key') };
  const name = { cluster: 'quorate', kind: 'user', name: clientUser } as const;
  const validity = { fromMs: Date.now() - backdatedMs, untilMs };
  const { key, certificate } = issueCertificate(new SystemRandom(), authority, name, [], validity);
  writeFileSync(`${path}.new`, key + certificate + authority.certificate);
  renameSync(`${path}.new`, path);
}

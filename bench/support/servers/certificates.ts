import { join } from 'node:path';
import { host } from '../../../src/testing/free-ports.ts';
import { CertificateFolder } from '../../../src/tls/certificate-folder.ts';
import type { RunScope } from '../run-scope.ts';

/** Paths of PEM files. Node and client files hold a key, a certificate and the CA certificate. */
export interface Certificates {
  readonly ca: string;
  readonly client: string;
  readonly node: (index: number) => string;
}

/** Issues certificates for one client and for the nodes `n0`, `n1` and so on. etcd uses them too. */
export function issueCertificates(scope: RunScope, nodes: number): Certificates {
  const folder = new CertificateFolder(scope, join(scope.folder, 'certificates'), 'quorate');
  folder.complete(
    Array.from({ length: nodes }, (_none, index) => ({ name: `n${index}`, host, port: 0 })),
    ['bench'],
  );
  return {
    ca: folder.pathOf('authority', ''),
    client: folder.pathOf('user', 'bench'),
    node: (index) => folder.pathOf('node', `n${index}`),
  };
}

import { join } from 'node:path';
import type { Credentials } from '../../../src/client/transport/credentials.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { CertificateFolder } from '../../../src/tls/certificate-folder.ts';

/** Issues certificates for a cluster of local processes on first use, and returns their paths. */
export class ClusterCertificates {
  readonly #folder: CertificateFolder;
  readonly #host: string;

  constructor(directory: string, host = '127.0.0.1') {
    this.#host = host;
    const components = { clock: new SystemClock(), random: new SystemRandom() };
    this.#folder = new CertificateFolder(components, join(directory, 'certificates'), 'quorate');
  }

  node(name: string): string {
    this.#folder.complete([{ name, host: this.#host, port: 0 }], []);
    return this.#folder.pathOf('node', name);
  }

  client(): string {
    this.#folder.complete([], ['tester']);
    return this.#folder.pathOf('user', 'tester');
  }
}

/** The flags with which a command reaches a node, over TLS if the credentials have a certificate. */
export function serverFlags(address: string, { certificate }: Credentials): readonly string[] {
  return ['-s', address, ...(certificate ? [`--certificate=${certificate}`] : [])];
}

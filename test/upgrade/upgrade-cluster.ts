import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import type { NodeClient } from '../../src/client/transport/node-client.ts';
import { ProcessCluster } from '../support/processes.ts';
import { releaseProgram } from './release-build.ts';

export interface Release {
  readonly commit: string;
  readonly version: string;
  /** The typed client, relative to the program. */
  readonly client: string;
  /** A known defect: replicas reject conditional writes below the GC threshold. */
  readonly rejectsAgedKeys: boolean;
  readonly hasLockService?: boolean;
  /** Whether its peer links use a plain socket instead of gRPC. */
  readonly hasSocketLinks?: boolean;
  /** The code of its client's calls while the nodes reject the certificate, if that is tested. */
  readonly rejectedCertificateCode?: RegExp;
}

/** The releases that support a rolling upgrade, oldest first. */
export const releases: readonly Release[] = [
  {
    commit: 'f59b9b3',
    version: '0.1.0',
    client: '../client/typed/index.js',
    rejectsAgedKeys: true,
  },
  { commit: 'fbc268d', version: '0.2.0', client: '../client/index.js', rejectsAgedKeys: false },
  {
    commit: '93f88da',
    version: '0.3.0',
    client: '../client/index.js',
    rejectsAgedKeys: false,
    hasLockService: true,
    hasSocketLinks: true,
    rejectedCertificateCode: /CONNECTION_FAILED|NO_COORDINATOR/,
  },
  {
    commit: '3aac759',
    version: '0.4.0',
    client: '../client/index.js',
    rejectsAgedKeys: false,
    hasLockService: true,
    hasSocketLinks: true,
    rejectedCertificateCode: /UNAUTHENTICATED/,
  },
  {
    commit: '384deb6',
    version: '0.5.0',
    client: '../client/index.js',
    rejectsAgedKeys: false,
    hasLockService: true,
    hasSocketLinks: true,
    rejectedCertificateCode: /UNAUTHENTICATED/,
  },
  {
    commit: '96914bf',
    version: '0.6.0',
    client: '../client/index.js',
    rejectsAgedKeys: false,
    hasLockService: true,
    hasSocketLinks: true,
    rejectedCertificateCode: /UNAUTHENTICATED/,
  },
  {
    commit: '73c6815',
    version: '0.7.0',
    client: '../client/index.js',
    rejectsAgedKeys: false,
    hasLockService: true,
    hasSocketLinks: true,
    rejectedCertificateCode: /UNAUTHENTICATED/,
  },
  {
    commit: '20cbb41',
    version: '1.0.0',
    client: '../client/index.js',
    rejectsAgedKeys: false,
    hasLockService: true,
    hasSocketLinks: true,
    rejectedCertificateCode: /UNAUTHENTICATED/,
  },
  {
    commit: '5394b11',
    version: '1.0.1',
    client: '../client/index.js',
    rejectsAgedKeys: false,
    hasLockService: true,
    hasSocketLinks: true,
    rejectedCertificateCode: /UNAUTHENTICATED/,
  },
];

/** Durable nodes that each run an earlier release, until they are restarted as this build. */
export class UpgradeCluster extends ProcessCluster {
  readonly release: Release;
  readonly oldProgram: string;
  readonly #upgraded: Set<string>;

  constructor(release: Release, ports: readonly number[]) {
    const oldProgram = releaseProgram(release.commit);
    const upgraded = new Set<string>();
    const programOf = (node: string) => (upgraded.has(node) ? undefined : oldProgram);
    super({ isDurable: true, programOf }, ports);
    this.release = release;
    this.oldProgram = oldProgram;
    this.#upgraded = upgraded;
  }

  isUpgraded(node: string): boolean {
    return this.#upgraded.has(node);
  }

  restartAs(node: string, build: 'old' | 'new'): Promise<void> {
    if (build === 'new') this.#upgraded.add(node);
    else this.#upgraded.delete(node);
    return this.restart(node);
  }

  /** Stops all nodes gracefully and keeps their data. */
  async stopNodes(): Promise<void> {
    await Promise.all(this.names.map((node) => this.stopNode(node)));
  }

  clientOf(node: string): NodeClient {
    return this.client(node, { ...this.credentials, timeoutMs: 5_000 });
  }

  async metrics(node: string): Promise<string> {
    const { certificate } = this.credentials;
    const location = `${this.address(node)}/metrics`;
    if (certificate === undefined) return (await fetch(`http://${location}`)).text();
    const pem = readFileSync(certificate);
    const [response] = await once(
      get(`https://${location}`, { ca: pem, cert: pem, key: pem }),
      'response',
    );
    return text(response);
  }
}

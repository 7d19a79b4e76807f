import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import type { NodeClient } from '../../../src/client/transport/node-client.ts';
import { ProcessCluster, type StartClusterOptions } from '../../support/processes.ts';
import { latestRelease, releaseProgram } from './release-build.ts';

export interface Release {
  readonly commit: string;
  readonly version: string;
}

/** The oldest and the latest release that support a rolling upgrade. */
export const releases: readonly Release[] = [
  { commit: '20cbb41', version: '1.0.0' },
  { commit: latestRelease, version: '2.0.0' },
];

/** The last release that serves a network without users, and whose exports do not hold one instant. */
export const lastOfVersion1: Release = { commit: 'fd448c4', version: '1.0.2' };

/** Durable nodes that each run an earlier release, until they are restarted as this build. */
export class UpgradeCluster extends ProcessCluster {
  readonly release: Release;
  readonly #upgraded: Set<string>;

  constructor(release: Release, ports: readonly number[], options: StartClusterOptions = {}) {
    const oldProgram = releaseProgram(release.commit);
    const upgraded = new Set<string>();
    const programOf = (node: string) => (upgraded.has(node) ? undefined : oldProgram);
    super({ ...options, isDurable: true, programOf }, ports);
    this.release = release;
    this.#upgraded = upgraded;
  }

  isUpgraded(node: string): boolean {
    return this.#upgraded.has(node);
  }

  restartAs(node: string, build: 'old' | 'new', ...flags: readonly string[]): Promise<void> {
    if (build === 'new') this.#upgraded.add(node);
    else this.#upgraded.delete(node);
    return this.restart(node, ...flags);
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

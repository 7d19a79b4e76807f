/** An in-process TLS cluster with helpers for authentication and authorization tests. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { NodeClient, type NodeClientOptions } from '../../../src/client/transport/node-client.ts';
import type { NodeAddress } from '../../../src/model/node-address.ts';
import type { LogData, Logger } from '../../../src/runtime/logger.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { readTextFile } from '../../../src/runtime/text-file.ts';
import type { QuorateNodeOptions } from '../../../src/server/node/node-options.ts';
import { QuorateNode } from '../../../src/server/node/quorate-node.ts';
import { CertificateFolder } from '../../../src/tls/certificate-folder.ts';
import { issueCertificate, type Validity } from '../../../src/tls/issue.ts';
import { freePorts, temporaryFolder, until } from '../processes.ts';

export const clusterName = 'shop';

/** Clients reach the first node through a worker process, and the other nodes directly. */
export class SecureCluster {
  readonly folder = temporaryFolder();
  readonly nodes: readonly NodeAddress[];
  /** What the nodes have logged, as `event` or `event: reason`. */
  readonly log: string[] = [];
  readonly #running: QuorateNode[] = [];
  readonly #clients: NodeClient[] = [];

  private constructor(ports: readonly number[]) {
    this.nodes = ports.map((port, index) => ({ name: `replica${index}`, host: '127.0.0.1', port }));
  }

  /** @param change returns configuration overrides; it may write files first. */
  static async start(
    change: (cluster: SecureCluster) => Partial<QuorateNodeOptions> = () => ({}),
    users: readonly string[] = ['ada'],
    /** How far the certificates are backdated. */
    ageMs = 0,
  ): Promise<SecureCluster> {
    const cluster = new SecureCluster(await freePorts(3));
    cluster.makeCertificates('certificates', clusterName, users, ageMs);
    const changed = change(cluster);
    for (const { name } of cluster.nodes) {
      cluster.#running.push(await cluster.#open(name, changed));
    }
    await Promise.all(cluster.#running.map((node) => node.start()));
    const all = () => cluster.#running.every((node) => cluster.#hasMetOthers(node));
    await until(() => cluster.log.join('\n'), all);
    return cluster;
  }

  /** Makes a folder of certificates beside the nodes. */
  makeCertificates(
    folder: string,
    cluster: string,
    users: readonly string[] = [],
    ageMs = 0,
  ): void {
    const path = join(this.folder.path, folder);
    mkdirSync(path, { recursive: true });
    const clock = new SystemClock(() => -ageMs);
    new CertificateFolder({ clock, random: new SystemRandom() }, path, cluster).complete(
      this.nodes,
      users,
    );
  }

  /** Issues a user certificate backdated by `ageMs`. */
  makeOldCertificate(name: string, ageMs: number): void {
    const untilMs = new SystemClock().realtimeMs() - ageMs;
    this.issue('user', name, { fromMs: untilMs - 1_000, untilMs });
  }

  /** Issues or replaces a certificate. @returns its file. */
  issue(kind: 'user' | 'node', name: string, validity: Validity): string {
    const path = this.certificate(`${kind}s/${name}`);
    const at = (file: string) => readTextFile(join(this.folder.path, 'certificates', file));
    const authority = { certificate: at('authority.crt'), key: at('authority.key') };
    const fullName = { cluster: clusterName, kind, name };
    const issued = issueCertificate(new SystemRandom(), authority, fullName, [], validity);
    writeFileSync(path, issued.key + issued.certificate + authority.certificate);
    return path;
  }

  /** The file of a node or a user, such as `users/ada`. */
  certificate(holder: string, folder = 'certificates'): string {
    return join(this.folder.path, folder, `${holder}.pem`);
  }

  get authority(): string {
    return join(this.folder.path, 'certificates', 'authority.crt');
  }

  /** A client of the first node. */
  client(options: NodeClientOptions): NodeClient {
    const client = new NodeClient(`127.0.0.1:${this.nodes[0]?.port}`, options);
    this.#clients.push(client);
    return client;
  }

  async stop(): Promise<void> {
    for (const client of this.#clients) client.close();
    await Promise.all(this.#running.map((node) => node.kill()));
    this.folder.remove();
  }

  #open(node: string, changed: Partial<QuorateNodeOptions>): Promise<QuorateNode> {
    const tls = { certificate: this.certificate(`nodes/${node}`), isRequired: true };
    const workers = node === 'replica0' ? 1 : 0;
    return QuorateNode.open(
      { logger: this.#logger },
      {
        node,
        replicas: this.nodes,
        mode: 'BOTH',
        clusterName,
        tls,
        workers,
        ...changed,
      },
    );
  }

  #hasMetOthers(node: QuorateNode): boolean {
    const met = this.nodes.filter(({ name }) => node.hasMet(name));
    return met.length === this.nodes.length - 1;
  }

  get #logger(): Logger {
    const add = (event: string, data?: LogData) => {
      this.log.push(data === undefined ? event : `${event} ${JSON.stringify(data)}`);
    };
    return { debug: () => undefined, info: add, warn: add, error: add };
  }
}

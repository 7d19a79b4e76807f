/** The cluster of a suite, and the ways in which probes reach it. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync } from 'node:fs';
import { type ClientHttp2Session, connect } from 'node:http2';
import { join } from 'node:path';
import type { RunScope } from '../../../bench/support/run-scope.ts';
import type { Certificates } from '../../../bench/support/servers/certificates.ts';
import { Cluster } from '../../../bench/support/servers/cluster.ts';
import { timeoutMsMax } from '../../../src/base/limits.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { type RawRequest, send } from '../limits/clients.ts';
import { restoreKeys } from '../limits/dataset.ts';

export interface StageOptions {
  /** The directory of the built checkout that is measured. */
  readonly build: string;
  /** The first client port. */
  readonly port: number;
}

/** How the probes authenticate to a cluster with users. */
export interface Login {
  readonly certificate: string;
  readonly secret: string;
}

/** The cluster on which the probes of a suite run, and the connections to its first node. */
export class Stage {
  readonly scope: RunScope;
  readonly build: string;
  readonly port: number;
  /** Holds the data directories, which are named after their nodes. */
  folder = '';
  login: Login | undefined;
  cluster: Cluster | undefined;
  /** The lowest CPU time per millisecond that the cluster has used without requests. */
  idleRate = Number.POSITIVE_INFINITY;

  constructor(scope: RunScope, { build, port }: StageOptions) {
    this.scope = scope;
    this.build = build;
    this.port = port;
    scope.defer(() => this.discard());
  }

  get addresses(): readonly string[] {
    return this.cluster?.addresses ?? [];
  }

  /** Starts durable nodes, unless a cluster of that size is running. */
  async start(
    nodes = 3,
    options: { readonly certificates?: Certificates; readonly flags?: string } = {},
  ): Promise<void> {
    if (this.addresses.length === nodes) return;
    await this.discard();
    this.folder = mkdtempSync(join(this.scope.folder, 'cluster-'));
    const ports = Array.from({ length: nodes }, (_none, index) => this.port + index);
    const { build, folder } = this;
    this.cluster = new Cluster(this.scope.clock, { ...options, build, folder, ports });
    await this.cluster.start(this.scope.signal);
  }

  /** Restarts the nodes that are not running. */
  async resume(): Promise<void> {
    const isStopped = this.cluster?.nodes.some(({ state }) => state === 'stopped');
    if (isStopped) await this.cluster?.start(this.scope.signal);
  }

  /** Kills the nodes, so that the next `start` creates an empty cluster. */
  async discard(): Promise<void> {
    await Promise.all(this.cluster?.nodes.map((node) => node.kill()) ?? []);
    this.cluster = undefined;
    this.login = undefined;
    this.idleRate = Number.POSITIVE_INFINITY;
  }

  /** Opens a gRPC client, which is closed when `scope` ends. */
  nodeClient({ defer }: RunScope, node = 0): NodeClient {
    const options = { timeoutMs: timeoutMsMax, ...this.login };
    const client = new NodeClient(this.addresses[node] ?? '', options);
    defer(() => client.close());
    return client;
  }

  /** Opens an HTTP/2 connection, which is closed when `scope` ends. */
  async session({ defer }: RunScope): Promise<ClientHttp2Session> {
    const { login, addresses } = this;
    const session = login
      ? connect(`https://${addresses[0]}`, { ca: readFileSync(login.certificate) })
      : connect(`http://${addresses[0]}`);
    defer(() => session.destroy());
    // Streams report the errors of their session.
    session.on('error', () => undefined);
    await once(session, 'remoteSettings');
    return session;
  }

  /** Opens a connection. @returns a function that sends a request and reads its response. */
  async sender(scope: RunScope): Promise<(request: RawRequest) => Promise<Buffer>> {
    const session = await this.session(scope);
    const authorization = this.login && { authorization: `Bearer ${this.login.secret}` };
    return ({ headers, body }) =>
      send(session, { headers: { ...headers, ...authorization }, body });
  }

  /** Stores keys, with 100-byte values unless `text` is given. */
  load(scope: RunScope, keys: readonly string[], text?: string): Promise<void> {
    const keyOf = (index: number) => keys[index] ?? assert.fail();
    const value = text === undefined ? undefined : ({ kind: 'text', text } as const);
    return restoreKeys(scope, [this.nodeClient(scope)], keys.length, keyOf, value);
  }
}

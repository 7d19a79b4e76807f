import type { UsersView } from '../api/auth/users.ts';
import type { HeartbeatStats, OperatorReport } from '../protocol/heartbeat-stats.ts';
import type { NodeContext } from '../protocol/node-context.ts';

interface Components extends Pick<NodeContext, 'node' | 'ring'> {
  readonly users: UsersView | undefined;
  /** The latest heartbeat of a peer; `undefined` unless the peer is live. */
  readonly heartbeatOf: (peer: string) => Pick<HeartbeatStats, 'operatorReport'> | undefined;
}

/**
 * Warnings that the status of every node shows. Each node publishes its own in heartbeats as text, so
 * peers also display the warnings of later releases.
 */
export class ClusterWarnings {
  readonly #components: Components;

  constructor(components: Components) {
    this.#components = components;
  }

  /** This node's report. A warning that is added here reaches every node. */
  report(): OperatorReport {
    const hasUsers = this.#components.users !== undefined;
    return { hasUsers, warnings: [...this.#missingUsers(), ...this.#ignoredRevocations()] };
  }

  /** The distinct warnings of this node and its live peers. */
  all(): readonly string[] {
    const reports = [this.report(), ...this.#peers().map(({ report }) => report)];
    return [...new Set(reports.flatMap((report) => report?.warnings ?? []))];
  }

  #missingUsers(): readonly string[] {
    const { node, users } = this.#components;
    if (users !== undefined || !this.#peers().some(({ report }) => report?.hasUsers)) return [];
    return [
      `${node} runs without --users, unlike other nodes, so anyone who can reach it can read and write everything: use --users on all nodes or on none`,
    ];
  }

  /** The releases that send no report are those that predate revocation. */
  #ignoredRevocations(): readonly string[] {
    if (this.#components.users?.current.revocations.isEmpty !== false) return [];
    return this.#peers()
      .filter(({ report }) => report === undefined)
      .map(({ name }) => `${name} runs a release that accepts revoked certificates: upgrade it`);
  }

  #peers(): readonly { readonly name: string; readonly report: OperatorReport | undefined }[] {
    const { heartbeatOf, ring } = this.#components;
    return ring.current.nodes.flatMap((name) => {
      const heartbeat = heartbeatOf(name);
      return heartbeat === undefined ? [] : { name, report: heartbeat.operatorReport };
    });
  }
}

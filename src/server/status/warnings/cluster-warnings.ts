import type { UsersView } from '../../api/auth/users.ts';
import type { HeartbeatStats, OperatorReport } from '../../protocol/heartbeat-stats.ts';
import type { NodeContext } from '../../protocol/node-context.ts';
import { printable, type Warning, warningsOf } from '../warning.ts';

interface Components extends Pick<NodeContext, 'logger' | 'node' | 'ring'> {
  readonly users: UsersView | undefined;
  readonly ownWarnings: () => readonly Warning[];
  /** The latest heartbeat of a peer; `undefined` unless the peer is live. */
  readonly heartbeatOf: (peer: string) => Pick<HeartbeatStats, 'operatorReport'> | undefined;
}

interface Peer extends OperatorReport {
  readonly name: string;
}

const warningsPerNodeMax = 16;

/**
 * Warnings that the status of every node shows. Each node publishes its own in heartbeats as text, so
 * peers also display the warnings of later releases.
 */
export class ClusterWarnings {
  readonly #components: Components;
  #wasMissingUsers = false;

  constructor(components: Components) {
    this.#components = components;
  }

  /** This node's report for its peers. Heartbeats ask for it, so it also drives the log. */
  report(): OperatorReport {
    const { users } = this.#components;
    const peers = this.#peers();
    if (users === undefined) this.#logMissingUsers(peers);
    const own = this.#own(peers).slice(0, warningsPerNodeMax);
    return {
      warnings: own.map(({ message }) => printable(message)),
      warningKinds: own.map(({ kind }) => kind),
      hasUsers: users !== undefined,
      usersDigest: users?.current.digest ?? '',
    };
  }

  /** The warnings of this node and its live peers, with duplicates. */
  all(): readonly Warning[] {
    const peers = this.#peers();
    const reported = peers.flatMap(({ warnings, warningKinds }) =>
      warnings
        .slice(0, warningsPerNodeMax)
        .map((message, index) => ({ kind: warningKinds[index] ?? 'access', message })),
    );
    // docs/operate/monitor.md promises that these warnings also have the kind `access`.
    const missingUsers = warningsOf('missing-users', this.#missingUsers(peers));
    return [...this.#own(peers), ...missingUsers, ...reported];
  }

  #logMissingUsers(peers: readonly Peer[]): void {
    const peer = peers.find(({ hasUsers }) => hasUsers)?.name;
    if (peer !== undefined && !this.#wasMissingUsers) {
      this.#components.logger.error(
        'this node runs without --users while a peer has users, so anyone who can reach it can read and write everything: use --users on all nodes or on none',
        { peer },
      );
    }
    this.#wasMissingUsers = peer !== undefined;
  }

  #own(peers: readonly Peer[]): readonly Warning[] {
    const access = [...this.#missingUsers(peers), this.#differingUsers(peers)];
    return [...warningsOf('access', access), ...this.#components.ownWarnings()];
  }

  #missingUsers(peers: readonly Peer[]): readonly string[] {
    const { node, users } = this.#components;
    const all = [{ name: node, hasUsers: users !== undefined }, ...peers];
    if (!all.some(({ hasUsers }) => hasUsers)) return [];
    return all
      .filter(({ hasUsers }) => !hasUsers)
      .map(
        ({ name }) =>
          `${name} runs without --users, unlike other nodes, so anyone who can reach it can read and write everything: use --users on all nodes or on none`,
      );
  }

  /** Groups the nodes in ring order, so that all of them produce the same text. */
  #differingUsers(peers: readonly Peer[]): string | undefined {
    const { node, ring, users } = this.#components;
    const groups = new Map<string, string[]>();
    for (const name of ring.current.nodes) {
      const peer = peers.find((each) => each.name === name);
      const digest = name === node ? users?.current.digest : peer?.usersDigest;
      if (digest) groups.getOrInsert(digest, []).push(name);
    }
    if (groups.size < 2) return undefined;
    const versions = [...groups.values()].map((names) => names.join(', ')).join(' | ');
    return `the users files differ, so access depends on the node: copy one file to all nodes (versions: ${versions})`;
  }

  #peers(): readonly Peer[] {
    const { heartbeatOf, ring } = this.#components;
    return ring.current.nodes.flatMap((name) => {
      const report = heartbeatOf(name)?.operatorReport;
      return report === undefined ? [] : { ...report, name };
    });
  }
}

/**
 * Checks that a missed write is always covered:
 *
 * - A hint stays, also across a restart, until its target has acknowledged that version, or its token is
 *   marked dirty. If the token has moved, the hint passes to the new replicas.
 * - A mark stays until its target has everything that the other replicas had stored when it was set.
 */
import type { Token } from '../../../src/model/partitioner.ts';
import type { TokenSet } from '../../../src/model/token-set.ts';
import {
  compareVersions,
  formatVersion,
  newerVersion,
  type Version,
} from '../../../src/model/version.ts';
import { type AuditedCluster, type AuditedKey, entryOf } from './audited-cluster.ts';
import type { AuditedNode } from './audited-node.ts';

/** By target and key, the newest version that a node has been asked to keep a hint for. */
type Debts = Map<string, Map<AuditedKey, Version>>;

export class HintAudit {
  readonly #cluster: AuditedCluster;
  /** By disk. */
  readonly #debts = new Map<string, Debts>();
  /** By target and key, the newest version that it has acknowledged or refused as collected, or that a mark covers. */
  readonly #settled: Debts = new Map();

  constructor(cluster: AuditedCluster) {
    this.#cluster = cluster;
  }

  observe(node: AuditedNode): void {
    node.onRequest(['replicate'], ({ key: bytes, record, epoch }) => {
      // A replay has no epoch. Its sender does not hear the replies to the writes of other nodes.
      if (epoch !== undefined) return undefined;
      const key = node.keyOf(bytes);
      return (reply) => {
        const isCollected = reply.outcome === 'refused' && reply.reason === 'below-gc-threshold';
        if (reply.outcome === 'ok' || isCollected)
          add(this.#settled, node.name, key, record.version);
      };
    });
    if (node.disk.kind !== 'durable') return;
    const debts = entryOf(this.#debts, node.diskId, () => new Map());
    this.#observeHints(node, debts);
    this.#observeMarks(node, debts);
  }

  #observeHints(node: AuditedNode, debts: Debts): void {
    const { hints } = node.parts.backlog;
    const checkAll = (target: string) => {
      const kept = new Map<AuditedKey, Version>();
      for (const { key, record } of hints.hintsFor(target))
        kept.set(node.keyOf(key), record.version);
      for (const [key, version] of debts.get(target) ?? [])
        if (compareVersions(kept.get(key), version) < 0) this.#release(node, debts, target, key);
      for (const [key, version] of kept) add(debts, target, key, version);
    };
    for (const target of node.ring.nodes) checkAll(target);
    node.before(hints, 'keep', (target, bytes, { version }) => {
      const [key, count] = [node.keyOf(bytes), hints.hintCount(target)];
      const isNew = !debts.get(target)?.has(key);
      add(debts, target, key, version);
      return () => {
        if (hints.hintCount(target) < count + Number(isNew))
          this.#release(node, debts, target, key);
      };
    });
    for (const method of ['removeHint', 'abandonHint'] as const) {
      node.before(hints, method, (target, key, _version) => {
        const count = hints.hintCount(target);
        return () => {
          if (hints.hintCount(target) < count) this.#release(node, debts, target, node.keyOf(key));
        };
      });
    }
    for (const method of ['dropHints', 'expireHints'] as const) {
      node.before(hints, method, (target) => {
        const count = hints.hintCount(target);
        return () => hints.hintCount(target) < count && checkAll(target);
      });
    }
  }

  /** Call when a node has no hint for a debt. */
  #release(node: AuditedNode, debts: Debts, target: string, key: AuditedKey): void {
    const version = debts.get(target)?.get(key);
    debts.get(target)?.delete(key);
    if (version === undefined) return;
    const { ring } = node;
    const isCovered = (name: string) =>
      compareVersions(this.#settled.get(name)?.get(key), version) >= 0 ||
      compareVersions(debts.get(name)?.get(key), version) >= 0 ||
      node.parts.backlog.dirty.of(name).has(key.token);
    const owed = ring.holds(target, key.token)
      ? [target]
      : Object.keys(ring.placeOf(key.token).enteredAt);
    const uncovered = isCovered(target) ? undefined : owed.find((name) => !isCovered(name));
    if (uncovered)
      node.report(
        `has neither a hint nor a mark for ${formatVersion(version)} of ${uncovered}`,
        key,
      );
  }

  #observeMarks(node: AuditedNode, debts: Debts): void {
    const { dirty } = node.parts.backlog;
    /** By target and token. */
    const markedAt = new Map<string, Map<Token, number>>();
    dirty.onMark((target, tokens) => {
      const [marks, sequence] = [
        entryOf(markedAt, target, () => new Map()),
        this.#cluster.nextSequence(),
      ];
      for (const token of tokens.tokens()) marks.set(token, sequence);
      for (const [key, version] of debts.get(target) ?? [])
        if (tokens.has(key.token)) add(this.#settled, target, key, version);
    });
    node.before(dirty, 'unmark', (name, tokens) => {
      const target = this.#cluster.nodes.get(name);
      if (target) this.#checkRepaired(node, target, tokens, markedAt.get(name) ?? new Map());
    });
  }

  #checkRepaired(
    node: AuditedNode,
    target: AuditedNode,
    tokens: TokenSet,
    markedAt: Map<Token, number>,
  ) {
    const { ring } = node;
    if (target.parts.rebuild !== undefined) return;
    for (const key of this.#cluster.keysOf(tokens.tokens())) {
      if (!target.isComplete(key.token) || !ring.holds(target.name, key.token)) continue;
      const { changedAt } = target.ring.placeOf(key.token);
      if (changedAt !== ring.placeOf(key.token).changedAt) continue;
      const closed = target.parts.gcThresholds.closedTimestampOf(key.token);
      const before = markedAt.get(key.token) ?? 0;
      for (const { record, by } of this.#cluster.writesOf(
        key,
        ring,
        (it) => it.durableAt < before,
      )) {
        // After a crash, a conditional write may be left only as a proposal, which Paxos repair completes.
        if ((by.host.isDead && record.origin) || record.version.clock < closed) continue;
        if (target.lacks(key, record.version))
          node.report(
            `clears the mark of ${target.name}, which lacks ${formatVersion(record.version)}`,
            key,
          );
      }
    }
  }
}

function add(debts: Debts, node: string, key: AuditedKey, version: Version): void {
  const versions = entryOf(debts, node, () => new Map<AuditedKey, Version>());
  versions.set(key, newerVersion(versions.get(key), version) ?? version);
}

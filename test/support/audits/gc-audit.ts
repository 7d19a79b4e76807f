/**
 * Checks the premises of tombstone GC, beyond those of {@link GcRoundAudit}:
 *
 * - A GC threshold comes from a committed round, never decreases, and is closed on every replica.
 * - A replica adopts a threshold only if it agrees with all others about the records below it.
 * - No new record is stored below a closed timestamp, and no collected key returns.
 * - Only collected records are purged, and only expired values are dropped.
 */
import type { Token } from '../../../src/model/partitioner.ts';
import { compareVersions, formatVersion, isThresholdVersion } from '../../../src/model/version.ts';
import { absentSince, madeAt, type VersionedValue } from '../../../src/model/versioned-value.ts';
import { noThresholds } from '../../../src/server/protocol/gc-thresholds.ts';
import { expiryGraceMs } from '../../simulation/checkers/expiry.ts';
import type { AuditedCluster, AuditedKey } from './audited-cluster.ts';
import type { AuditedNode } from './audited-node.ts';
import { GcRoundAudit } from './gc-round-audit.ts';
import type { RingAudit } from './ring-audit.ts';

export class GcAudit {
  readonly #cluster: AuditedCluster;
  readonly #ring: RingAudit;
  readonly #rounds: GcRoundAudit;
  /** By token, the highest threshold of any replica. */
  readonly #highest = new Map<Token, bigint>();
  /** By copy and token, the highest durable threshold. */
  readonly #durable = new Map<string, bigint>();
  /** The puts and deletes that coordinators have sent, by version. */
  readonly #sent = new Set<string>();

  constructor(cluster: AuditedCluster, ring: RingAudit) {
    this.#cluster = cluster;
    this.#ring = ring;
    this.#rounds = new GcRoundAudit(cluster);
  }

  observe(node: AuditedNode): void {
    this.#rounds.observe(node);
    node.onRequest(['store', 'accept'], (request) => {
      const { version } = request.operation === 'accept' ? request.proposal : request.record;
      this.#sent.add(formatVersion(version));
      return undefined;
    });
    node.onStore((key, record) => node.report(this.#problemOfStoring(node, key, record), key));
    this.#observeThresholds(node);
    this.#observeRemovals(node);
  }

  #observeThresholds(node: AuditedNode): void {
    const { gcThresholds } = node.parts;
    const held = () => node.ring.tokensHeld(node.name).tokens();
    // A restored cluster starts with the thresholds of its snapshots.
    for (const token of held()) this.#noteHighest(token, gcThresholds.gcThresholdOf(token));
    const complete = held().filter((token) => node.parts.bootstrap.isBootstrapped(token));
    if (node.parts.rebuild === undefined) this.#checkClocks(node, complete);
    node.before(gcThresholds, 'raise', (tokens, clockOf) => {
      const raised = [...tokens].filter((token) => clockOf(token) > gcThresholds.newest.of(token));
      for (const token of raised) this.#onRaise(node, token, clockOf(token));
      return node.onFulfilled(() => this.#checkComplete(node, tokens));
    });
    node.before(gcThresholds, 'setClosedTimestamps', (tokens) => () => {
      this.#checkComplete(node, tokens);
    });
    node.before(gcThresholds, 'begin', (tokens) => () => this.#checkClosed(node, tokens));
  }

  #noteHighest(token: Token, threshold: bigint): boolean {
    const isHigher = threshold > (this.#highest.get(token) ?? 0n);
    if (isHigher) this.#highest.set(token, threshold);
    return isHigher;
  }

  #onRaise(node: AuditedNode, token: Token, threshold: bigint): void {
    if (threshold > (this.#highest.get(token) ?? 0n) && !this.#rounds.isCommitted(token, threshold))
      node.report(`raises the GC threshold of token ${token} without a commit`);
    // A former replica can still commit an interrupted round. It serves no read of the token, so that binds no other.
    if (node.ring.holds(node.name, token) && this.#noteHighest(token, threshold)) {
      for (const other of this.#cluster.nodes.values()) this.#checkComplete(other, [token]);
    }
    // A rebuild adopts the thresholds first, and serves nothing until it has copied the records.
    if (node.parts.rebuild?.status().isOver === false || !node.ring.holds(node.name, token)) return;
    for (const key of this.#cluster.keysOf([token]))
      node.report(this.#disagreementOn(node, key, threshold), key);
  }

  #checkComplete(node: AuditedNode, tokens: Iterable<Token>): void {
    this.#checkClocks(
      node,
      [...tokens].filter((token) => node.isComplete(token)),
    );
  }

  #checkClocks(node: AuditedNode, tokens: readonly Token[]): void {
    // A corrupt row reads as absent. The node then exits like an old copy, once it has asked a peer.
    const isRowAbsent = node.parts.gcThresholds.closedTimestamps === noThresholds;
    if (isRowAbsent && this.#cluster.corruptNodes.has(node.name)) return;
    this.#checkClosed(node, tokens);
    for (const token of tokens) {
      const name = `${node.copyOf(token)} ${token}`;
      const threshold = node.parts.gcThresholds.gcThresholdOf(token);
      if (threshold < (this.#durable.get(name) ?? 0n)) node.report('lowers a GC threshold');
      else this.#durable.set(name, threshold);
    }
  }

  #checkClosed(node: AuditedNode, tokens: readonly Token[]): void {
    const { gcThresholds } = node.parts;
    const isOpen = (token: Token) =>
      gcThresholds.closedTimestampOf(token) < (this.#highest.get(token) ?? 0n);
    if (tokens.some(isOpen)) node.report('admits writes below the GC threshold of another replica');
  }

  #disagreementOn(node: AuditedNode, key: AuditedKey, threshold: bigint): string | undefined {
    const found = node.inspect(() => ({ own: node.parts.storage.get(key.key) }));
    if (found === undefined) return undefined;
    const own = found.own && !isCollected(found.own, threshold) ? found.own : undefined;
    for (const { record, by } of this.#cluster.writesOf(key, node.ring)) {
      const isBehind = compareVersions(own?.version, record.version) < 0;
      if (!isBehind || record.version.clock >= threshold) continue;
      // A chain of conditional writes continues above the threshold under its old clock.
      const isWrong = isCollected(record, threshold)
        ? own !== undefined
        : (own === undefined || madeAt(record) < threshold) && !isDeleted(key, record, threshold);
      if (isWrong)
        return `adopts a GC threshold without ${formatVersion(record.version)} of ${by.name}`;
    }
    return undefined;
  }

  #problemOfStoring(
    node: AuditedNode,
    key: AuditedKey,
    record: VersionedValue,
  ): string | undefined {
    const { gcThresholds, storage } = node.parts;
    const closed = gcThresholds.closedTimestampOf(key.token);
    if (record.version.clock >= closed || isThresholdVersion(record.version)) return undefined;
    const found = node.inspect(() => ({ own: storage.get(key.key) }));
    if (!found || compareVersions(found.own?.version, record.version) >= 0) return undefined;
    const version = formatVersion(record.version);
    if (madeAt(record) < closed && this.#sent.has(version) && !key.records.has(version))
      return `is the first to store ${version}, below its closed timestamp`;
    const threshold = gcThresholds.gcThresholdOf(key.token);
    if (found.own || isCollected(record, threshold) || !node.isComplete(key.token))
      return undefined;
    return madeAt(record) < threshold ? `stores ${version} for a collected key` : undefined;
  }

  #observeRemovals(node: AuditedNode): void {
    const { gcThresholds, storage } = node.parts;
    const recordsOf = (keyed: Parameters<typeof storage.remove>[0]) =>
      keyed.flatMap(({ key, version }) => {
        const record = node.inspect(() => storage.get(key));
        const isHeld = record && compareVersions(record.version, version) === 0;
        return isHeld ? { key: node.keyOf(key), record } : [];
      });
    node.before(storage, 'remove', (keyed) => {
      for (const { key, record } of recordsOf(keyed)) {
        const threshold = gcThresholds.gcThresholdOf(key.token);
        if (!isCollected(record, threshold)) this.#ring.checkReleased(node, key, record);
      }
    });
    node.before(storage, 'dropValues', (keyed) => {
      for (const { key, record } of recordsOf(keyed)) {
        if ((record.value?.expireTimeMs ?? Infinity) > node.host.realtimeMs() - expiryGraceMs)
          node.report(`drops the value of ${formatVersion(record.version)} too early`, key);
      }
    });
  }
}

function isCollected(record: VersionedValue, threshold: bigint): boolean {
  return (absentSince(record) ?? threshold) < threshold;
}

/** The replica that stored a record may have its tombstone too, from a flush that a crash interrupted. */
function isDeleted(key: AuditedKey, { version }: VersionedValue, threshold: bigint): boolean {
  return [...key.records.values()].some(
    (later) => compareVersions(later.version, version) > 0 && isCollected(later, threshold),
  );
}

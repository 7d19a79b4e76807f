/**
 * Checks the premises of watches:
 *
 * - A watch delivers only a version that a majority holds, so that no later read can miss it.
 * - A watch delivers no reserved key.
 * - A position passes a change in a replica's log, or an expiry, only after the watcher has received it.
 */
import { formatHex } from '../../../src/base/bytes.ts';
import { isReservedKey } from '../../../src/model/decision-key.ts';
import { isWithin, type KeyRange } from '../../../src/model/key-range.ts';
import type { KeyedResult, WatchEvents } from '../../../src/model/range-request.ts';
import { compareVersions, formatVersion, type Version } from '../../../src/model/version.ts';
import type { ChangePosition } from '../../../src/server/protocol/watch-messages.ts';
import { decodePosition } from '../../../src/server/watch/watch-position.ts';
import { type AuditedCluster, type AuditedKey, isQuorum } from './audited-cluster.ts';
import type { AuditedNode } from './audited-node.ts';

/** A key's latest entry in a change log. */
interface Logged extends ChangePosition {
  readonly version: Version;
}

/** By key in hex, the last event that a watcher has received. */
type Received = Map<string, KeyedResult>;

export class WatchAudit {
  readonly #cluster: AuditedCluster;
  readonly #logs = new WeakMap<AuditedNode, Map<AuditedKey, Logged>>();

  constructor(cluster: AuditedCluster) {
    this.#cluster = cluster;
  }

  observe(node: AuditedNode): void {
    const { changes } = node.parts;
    const log = new Map<AuditedKey, Logged>();
    this.#logs.set(node, log);
    node.before(changes, 'note', (key, version) => {
      const position = changes.save().runs.at(-1);
      if (position && !isReservedKey(key)) log.set(node.keyOf(key), { ...position, version });
    });
  }

  /**
   * Follows one watcher, which begins with a snapshot and resumes from its last position.
   *
   * @returns a function for each batch that it receives, and for `undefined` when it discards its state.
   */
  follow(range: KeyRange): (events: WatchEvents | undefined) => void {
    const received: Received = new Map();
    return (events) => {
      if (events === undefined || events.isRestart) received.clear();
      if (events === undefined) return;
      for (const change of events.changes) {
        received.set(formatHex(change.key), change);
        if (isReservedKey(change.key)) this.#report(change.key, 'a watch delivers a reserved key');
        if (change.record?.value) this.#checkHeld(change.key, change.record.version);
      }
      if (events.position.length > 0) this.#checkPosition(range, events.position, received);
    };
  }

  #report(key: Uint8Array, problem: string): void {
    this.#cluster.problems.add(`key ${formatHex(key)}: ${problem}`);
  }

  #checkHeld(bytes: Uint8Array, version: Version): void {
    const rings = [...this.#cluster.rings.values()];
    if (rings[0] === undefined) return;
    const key = this.#cluster.keyOf(bytes, rings[0]);
    const hasStored = (name: string) =>
      [...key.writes.values()].some((writes) => {
        const newest = writes.at(-1);
        return newest?.by.name === name && compareVersions(newest.record.version, version) >= 0;
      }) || this.#cluster.nodes.get(name)?.lacks(key, version) !== true;
    if (!rings.some((ring) => isQuorum(ring.placeOf(key.token), hasStored)))
      this.#report(bytes, `a watch delivers ${formatVersion(version)}, which no majority holds`);
  }

  #checkPosition(range: KeyRange, position: Uint8Array, received: Received): void {
    const { places, timeMs } = decodePosition(range, position);
    for (const { key, record, expireTimeMs = Infinity } of received.values()) {
      if (record?.value && expireTimeMs < timeMs)
        this.#report(key, `a position passes the expiry of ${formatVersion(record.version)}`);
    }
    for (const [name, { runId, number }] of places) {
      const node = this.#cluster.nodes.get(name);
      for (const [key, logged] of (node && this.#logs.get(node)) ?? []) {
        const isPassed = logged.runId === runId && logged.number < number;
        const last = isPassed && isWithin(key.key, range) && received.get(formatHex(key.key));
        if (node && last !== false && isMissed(node, key, logged.version, last))
          this.#report(key.key, `a position passes ${formatVersion(logged.version)} of ${name}`);
      }
    }
  }
}

function isMissed(
  node: AuditedNode,
  key: AuditedKey,
  version: Version,
  last?: KeyedResult,
): boolean {
  if (compareVersions(last?.record?.version, version) >= 0) return false;
  const { storage } = node.parts;
  // A replica reports neither a key in doubt nor a version that it has replaced. It logs the key again later.
  const held = node.inspect(
    () => !storage.proposals.isDoubted(key.key) && storage.versionOf(key.key),
  );
  if (!held || compareVersions(held, version) !== 0 || !node.isComplete(key.token)) return false;
  if (last?.record?.value) return true;
  // A watcher that has no value of a key needs no event if the key is absent again.
  return ![...key.records.values()].some(
    ({ version: later, value }) =>
      compareVersions(later, version) >= 0 &&
      (value === undefined || value.expireTimeMs !== undefined),
  );
}

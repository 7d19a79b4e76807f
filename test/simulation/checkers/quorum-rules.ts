/**
 * Checks the rules from which linearizability follows, for one key. A caller sees a wrong result only if a
 * broken rule coincides with a particular call, so these checks fail in far more seeds than the history does.
 *
 * 1. A replica that serves the key has no record older than one that it has acknowledged from the same disk.
 * 2. A majority holds the version that a call reports, or a newer one, by the time of the response.
 * 3. Before a get or a failed condition reports a version, a majority has shown after the request's arrival
 *    that it has acknowledged nothing newer. Only reads and votes show that; acknowledgements do not.
 *
 * While a token moves, both its old and its new replicas need such a majority.
 */
import {
  compareVersions,
  formatVersion,
  isThresholdVersion,
  newerVersion,
  type Version,
} from '../../../src/model/version.ts';
import type { IsQuorum } from './paxos-rules.ts';

/** By node, the oldest version that the node has shown to be its newest since a call arrived. */
export type Evidence = Map<string, Version | undefined>;

export class QuorumRules {
  /** By copy: a node's data for the key, from its creation until it is lost or dropped. */
  readonly #acknowledged = new Map<string, Version | undefined>();
  /** By node, on any of its disks. */
  readonly #held = new Map<string, Version | undefined>();
  readonly #open = new Set<Evidence>();

  /** Call when a request reaches its coordinator. */
  open(): Evidence {
    const evidence: Evidence = new Map();
    this.#open.add(evidence);
    return evidence;
  }

  close(evidence: Evidence): void {
    this.#open.delete(evidence);
  }

  addAcknowledgement(node: string, copy: string, version: Version | undefined): void {
    this.#addHeld(node, version);
    if (isThresholdVersion(version)) return;
    this.#acknowledged.set(copy, newerVersion(this.#acknowledged.get(copy), version));
  }

  /** Exempts a copy from rule 1 for its earlier acknowledgements. */
  forget(copy: string): void {
    this.#acknowledged.delete(copy);
  }

  /**
   * Call when a read or a vote reaches a replica.
   *
   * @returns a function for its successful reply. It takes the version of the replica's record, or of the
   * proposal that the replica has accepted.
   */
  beginReply(node: string, copy: string) {
    const acknowledged = this.#acknowledged.get(copy);
    const calls = [...this.#open];
    return (kind: 'record' | 'proposal', version: Version | undefined) => {
      if (kind === 'record') this.#addHeld(node, version);
      const newest = newerVersion(acknowledged, version);
      for (const evidence of calls) {
        if (!evidence.has(node) || compareVersions(newest, evidence.get(node)) < 0)
          evidence.set(node, newest);
      }
    };
  }

  /**
   * Call when a read reaches a replica. An export can delay the reply, so acknowledgements after the
   * read's arrival are concurrent with it.
   *
   * @returns a function that takes the reply's version, and returns the violation of rule 1, if any.
   */
  beginRead(node: string, copy: string) {
    const acknowledged = this.#acknowledged.get(copy);
    return (version: Version | undefined) =>
      compareVersions(version, acknowledged) < 0
        ? this.stalenessOf(node, copy, version)
        : undefined;
  }

  /** Call when a replica serves a version, or becomes ready to. @returns the violation of rule 1, if any. */
  stalenessOf(node: string, copy: string, version: Version | undefined): string | undefined {
    const acknowledged = this.#acknowledged.get(copy);
    if (compareVersions(version, acknowledged) >= 0) return undefined;
    return `${node} serves ${describe(version)} after it has acknowledged ${describe(acknowledged)}`;
  }

  /**
   * @param evidence given if the call reports the version as the key's current one.
   * @returns the violation of rule 2 or 3, if any.
   */
  problemOf(version: Version | undefined, isQuorum: IsQuorum, evidence?: Evidence) {
    const holders = [...this.#held.keys()].filter(
      (node) => compareVersions(this.#held.get(node), version) >= 0,
    );
    if (version !== undefined && !isQuorum((node) => holders.includes(node)))
      return `${describe(version)} is reported while only ${holders.length} replicas hold it`;
    if (evidence === undefined) return undefined;
    const current = [...evidence.keys()].filter(
      (node) => compareVersions(evidence.get(node), version) <= 0,
    );
    if (isQuorum((node) => current.includes(node))) return undefined;
    return `${describe(version)} is reported as current, which only ${current.length} replicas have shown since the request arrived`;
  }

  #addHeld(node: string, version: Version | undefined): void {
    this.#held.set(node, newerVersion(this.#held.get(node), version));
  }
}

function describe(version: Version | undefined): string {
  return formatVersion(version) || 'no record';
}

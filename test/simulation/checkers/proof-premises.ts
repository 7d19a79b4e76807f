/**
 * Checks the premises of the at-most-once proof in ADR 11: what replicas say about a proposal must
 * match what they really accepted, in any incarnation. A false statement rarely leads to a wrong
 * result, so this finds a defect in far fewer runs than a check of the results does.
 */
import { formatHex } from '../../../src/base/bytes.ts';
import {
  compareVersions,
  formatVersion,
  isThresholdVersion,
  type Version,
} from '../../../src/model/version.ts';
import type { VersionedValue } from '../../../src/model/versioned-value.ts';
import type {
  AttemptHistory,
  EarlierAttempt,
  Proposal,
} from '../../../src/server/protocol/paxos-messages.ts';

/** A replica's reply to a prepare that asked about an earlier attempt. */
export interface Statement extends AttemptHistory {
  readonly node: string;
  readonly attempt: EarlierAttempt;
  /** The ballot of the prepare. */
  readonly promised: Version;
  /** The version that the replica held. */
  readonly held: Version | undefined;
}

interface Vote {
  readonly node: string;
  readonly ballot: Version;
  readonly version: Version;
  readonly madeAt: bigint;
}

/** All that happened to the proposals of one request. */
interface RequestHistory {
  readonly votes: Vote[];
  readonly statements: Statement[];
  /** The versions under which a replica has stored the request. */
  readonly stored: Set<string>;
}

export class ProofPremises {
  readonly #requests = new Map<string, RequestHistory>();

  /** Notes that a replica has acknowledged an accept. */
  addVote(node: string, key: Uint8Array, { ballot, record: { version, origin } }: Proposal): void {
    if (origin === undefined) return;
    const { requestId, madeAt } = origin;
    this.#historyOf(key, requestId).votes.push({ node, ballot, version, madeAt });
  }

  addStatement(key: Uint8Array, statement: Statement): void {
    this.#historyOf(key, statement.attempt.requestId).statements.push(statement);
  }

  addStored(key: Uint8Array, { version, origin }: VersionedValue): void {
    if (origin) this.#historyOf(key, origin.requestId).stored.add(formatVersion(version));
  }

  /** @returns one message per violation. */
  problems(): string[] {
    const problems = [...this.#requests].flatMap(([request, history]) =>
      [
        ...history.statements.flatMap((statement) => falsehoodIn(statement, history) ?? []),
        ...storedAfterReevaluation(history),
      ].map((problem) => `${request}: ${problem}`),
    );
    return [...new Set(problems)];
  }

  #historyOf(key: Uint8Array, requestId: string): RequestHistory {
    const name = `key ${formatHex(key)}, request ${requestId}`;
    const history = this.#requests.get(name) ?? { votes: [], statements: [], stored: new Set() };
    this.#requests.set(name, history);
    return history;
  }
}

function falsehoodIn(statement: Statement, { votes, stored }: RequestHistory): string | undefined {
  const { node, attempt, promised, held, known, soleBallot } = statement;
  const version = formatVersion(attempt.version);
  if (known === 'other' && stored.has(version))
    return `${node} says that another request was chosen for ${version}, but this one is stored`;
  if (known !== 'never' && soleBallot === undefined) return undefined;
  // The promise separates the votes before the statement from those after it. A client's retry may
  // propose the request with an earlier write time, which the original attempt does not ask about.
  const omitted = votes.find(
    (vote) =>
      vote.node === node &&
      compareVersions(vote.version, attempt.version) === 0 &&
      vote.madeAt >= attempt.madeAt &&
      compareVersions(vote.ballot, promised) < 0 &&
      compareVersions(vote.ballot, soleBallot) !== 0,
  );
  if (omitted === undefined) return undefined;
  // A replica also says `never` of a proposal that its GC threshold has discarded for good.
  const isDiscarded = isThresholdVersion(held) && compareVersions(held, attempt.version) > 0;
  if (known === 'never' && isDiscarded && !stored.has(version)) return undefined;
  const claim = soleBallot
    ? `accepted ${version} only under ballot ${formatVersion(soleBallot)}`
    : `never accepted ${version}`;
  return `${node} says that it ${claim}, but it did under ballot ${formatVersion(omitted.ballot)}`;
}

/** A request that was proposed for a later version must not be stored under an earlier one. */
function storedAfterReevaluation({ votes, stored }: RequestHistory): string[] {
  return [...stored].flatMap((version) => {
    const later = votes.map((vote) => formatVersion(vote.version)).find((each) => each > version);
    return later === undefined
      ? []
      : `it is stored as ${version}, but was proposed again as ${later}`;
  });
}

import type { Clock } from '../../../runtime/clock.ts';

interface Components {
  readonly clock: Clock;
  /** Identifies the current run of a peer's process. */
  readonly incarnationOf: (peer: string) => bigint | undefined;
  /** Whether the peer's client port requires a user; `undefined` if the call fails. Never rejects. */
  readonly probe: (peer: string) => Promise<boolean | undefined>;
}

interface Finding {
  readonly incarnation: bigint | undefined;
  readonly askedAtMs: number;
  hasUsers?: boolean | undefined;
}

const retryAfterMs = 30_000;

/**
 * Finds out whether peers of releases up to 0.3.0 have a users file, which their heartbeats do not
 * say. Each run of a peer is asked until it has responded once, since it audits the refusal.
 */
export class OlderPeerAccess {
  readonly #components: Components;
  readonly #findings = new Map<string, Finding>();

  constructor(components: Components) {
    this.#components = components;
  }

  /** `undefined` until the peer has responded. Starts a probe if one is due. */
  hasUsers(peer: string): boolean | undefined {
    const { clock, incarnationOf, probe } = this.#components;
    const incarnation = incarnationOf(peer);
    const nowMs = clock.monotonicMs();
    const known = this.#findings.get(peer);
    if (known !== undefined && known.incarnation === incarnation) {
      if (known.hasUsers !== undefined || nowMs - known.askedAtMs < retryAfterMs)
        return known.hasUsers;
    }
    const finding: Finding = { incarnation, askedAtMs: nowMs };
    this.#findings.set(peer, finding);
    void probe(peer).then((hasUsers) => {
      finding.hasUsers = hasUsers;
    });
    return undefined;
  }
}

/**
 * Retires connections whose client certificate expires or is revoked. A client presents its
 * certificate only in the handshake, so it cannot use a renewed one until it reconnects.
 *
 * To **drain** a connection is to ask its client to reconnect. Draining starts shortly before expiry, so
 * that no call fails if the client has a renewed file. A certificate has **lapsed** if it became invalid
 * while in use. The owner must call `sweep` periodically, because nothing else starts a drain.
 *
 * A typed client of 0.3.0 or earlier learns that its certificate is rejected only if a watch reopens
 * while the client's connection for calls is still up; otherwise the watch retries forever. If a lapsed
 * certificate has watches, its other connections are therefore drained a moment later. So are all those
 * of an expired certificate: after the early drain, the client's connection to the node that serves its
 * watch may be gone, and the watch can reopen only through another node.
 *
 * That moment is the second of the certificate's `notAfter` time, which is still part of its validity
 * (RFC 5280, section 4.1.2.5). Those connections serve calls during it, so that a client whose file was
 * replaced after the early drain does not stall.
 *
 * Connections that use only API tokens are not affected.
 */

import { requestLifeMsMax } from '../../../base/limits.ts';
import type { ClientConnection } from '../../../model/client-connection.ts';
import type { Proof, VerifiedCertificate } from '../../../model/proof.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { hasExpired } from '../../../tls/proof.ts';
import { ExpiringCertificates } from './expiring-certificates.ts';
import type { UsersView } from './users.ts';

export interface CertificateComponents {
  readonly clock: Clock;
  readonly users: UsersView | undefined;
  /** Asks the client to reconnect, and lets its open calls finish. */
  readonly drain: (client: ClientConnection) => void;
}

interface Connection {
  readonly client: ClientConnection;
  /** Whether the certificate was valid at the first call. */
  readonly wasValid: boolean;
  /** Wall-clock time. */
  readonly drainAtMs: number;
  hasWatches: boolean;
  /** Monotonic time; set when the connection becomes due. */
  goAwayAtMs?: number;
}

const drainLeadMs = 3_000;
/** Time for a watch to reopen on a new connection. */
const watchLeadMs = 1_000;
/** Certificates state times in whole seconds. */
const lastSecondMs = 1_000;
/** A connection that stays open after it was asked to reconnect is closed once its requests have ended. */
const cutOffAfterMs = drainLeadMs + requestLifeMsMax;

/** Tracks the connections whose calls authenticate by certificate. */
export class CertificateConnections {
  readonly expiring: ExpiringCertificates;
  readonly #components: CertificateComponents;
  /** Each connection has its own certificate object. */
  readonly #open = new Map<VerifiedCertificate, Connection>();

  constructor(components: CertificateComponents) {
    this.#components = components;
    this.expiring = new ExpiringCertificates(
      components.clock,
      (certificate) => components.users?.current.recognizes(certificate) === true,
    );
  }

  /** Registers a call on a connection. */
  track(client: ClientConnection, proof: VerifiedCertificate, isWatch: boolean): void {
    const connection = this.#open.get(proof) ?? this.#add(client, proof);
    connection.hasWatches ||= isWatch;
  }

  /** Whether the connection's certificate became invalid while it was in use. */
  hasLapsed(proof: VerifiedCertificate): boolean {
    return this.#open.get(proof)?.wasValid === true && !this.#isValid(proof);
  }

  /** For how long after its certificate's `notAfter` time a connection still serves calls. */
  graceMs(proof: VerifiedCertificate): number {
    const connection = this.#open.get(proof);
    return connection?.wasValid === true && !connection.hasWatches ? lastSecondMs : 0;
  }

  isDraining(proof: Proof | undefined): boolean {
    return this.#goAwayAtMs(proof) !== undefined;
  }

  /** How long a draining connection must still appear to be up. */
  delayMs(proof: Proof | undefined): number {
    return Math.max(0, (this.#goAwayAtMs(proof) ?? 0) - this.#components.clock.monotonicMs());
  }

  /** Drains the connections that are due, and closes those whose clients have not left in time. */
  sweep(): void {
    const { clock } = this.#components;
    const due: (readonly [VerifiedCertificate, Connection])[] = [];
    for (const [proof, connection] of this.#open) {
      const { client, drainAtMs, goAwayAtMs } = connection;
      if (client.isClosed) this.#open.delete(proof);
      else if (goAwayAtMs !== undefined) this.#cutOffIfLate(client, goAwayAtMs);
      else if (clock.realtimeMs() >= drainAtMs || !this.#isValid(proof))
        due.push([proof, connection]);
      else this.expiring.note(proof);
    }
    this.#drain(due);
  }

  #drain(due: readonly (readonly [VerifiedCertificate, Connection])[]): void {
    const { clock, drain } = this.#components;
    const watching = due.filter(([proof, { hasWatches }]) => hasWatches && !this.#isValid(proof));
    const watchers = new Set(watching.map(([{ name }]) => name.name));
    for (const [proof, connection] of due) {
      const isExpired = connection.wasValid && hasExpired(proof, clock.realtimeMs());
      const mayWatch = isExpired || watchers.has(proof.name.name);
      const delayMs = mayWatch && !connection.hasWatches ? watchLeadMs : 0;
      connection.goAwayAtMs = clock.monotonicMs() + delayMs;
      if (delayMs === 0) drain(connection.client);
      else clock.schedule(delayMs, () => drain(connection.client));
    }
  }

  #add(client: ClientConnection, proof: VerifiedCertificate): Connection {
    const earlyMs = proof.validUntilMs - drainLeadMs;
    // A client that reconnects with the same certificate may use it until it expires.
    const drainAtMs = this.#components.clock.realtimeMs() < earlyMs ? earlyMs : proof.validUntilMs;
    const connection = { client, wasValid: this.#isValid(proof), drainAtMs, hasWatches: false };
    this.#open.set(proof, connection);
    this.expiring.note(proof);
    return connection;
  }

  #goAwayAtMs(proof: Proof | undefined): number | undefined {
    return proof?.name === undefined ? undefined : this.#open.get(proof)?.goAwayAtMs;
  }

  #cutOffIfLate(client: ClientConnection, goAwayAtMs: number): void {
    if (this.#components.clock.monotonicMs() >= goAwayAtMs + cutOffAfterMs) client.close();
  }

  #isValid(proof: VerifiedCertificate): boolean {
    const { clock, users } = this.#components;
    return !hasExpired(proof, clock.realtimeMs()) && !users?.current.revocations.includes(proof);
  }
}

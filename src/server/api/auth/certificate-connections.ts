/**
 * Retires connections whose client certificate expires or is revoked. A client presents its
 * certificate only in the handshake, so it cannot use a renewed one until it reconnects.
 *
 * To **drain** a connection is to ask its client to reconnect. Draining starts shortly before expiry, so
 * that no call fails if the client has a renewed file. A certificate has **lapsed** if it became invalid
 * while in use. The owner must call `sweep` periodically, because nothing else starts a drain.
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
  /** Monotonic time at which the drain started. */
  drainedAtMs?: number;
}

const drainLeadMs = 3_000;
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
  track(client: ClientConnection, proof: VerifiedCertificate): void {
    if (this.#open.has(proof)) return;
    const earlyMs = proof.validUntilMs - drainLeadMs;
    // A client that reconnects with the same certificate may use it until it expires.
    const drainAtMs = this.#components.clock.realtimeMs() < earlyMs ? earlyMs : proof.validUntilMs;
    this.#open.set(proof, { client, wasValid: this.#isValid(proof), drainAtMs });
    this.expiring.note(proof);
  }

  /** Whether the connection's certificate became invalid while it was in use. */
  hasLapsed(proof: VerifiedCertificate): boolean {
    return this.#open.get(proof)?.wasValid === true && !this.#isValid(proof);
  }

  isDraining(proof: Proof | undefined): boolean {
    return proof?.name !== undefined && this.#open.get(proof)?.drainedAtMs !== undefined;
  }

  /** Drains the connections that are due, and closes those whose clients have not left in time. */
  sweep(): void {
    const { clock, drain } = this.#components;
    for (const [proof, connection] of this.#open) {
      const { client, drainAtMs, drainedAtMs } = connection;
      if (client.isClosed) this.#open.delete(proof);
      else if (drainedAtMs !== undefined) {
        if (clock.monotonicMs() >= drainedAtMs + cutOffAfterMs) client.close();
      } else if (clock.realtimeMs() >= drainAtMs || !this.#isValid(proof)) {
        connection.drainedAtMs = clock.monotonicMs();
        drain(client);
      } else this.expiring.note(proof);
    }
  }

  #isValid(proof: VerifiedCertificate): boolean {
    const { clock, users } = this.#components;
    return !hasExpired(proof, clock.realtimeMs()) && !users?.current.revocations.includes(proof);
  }
}

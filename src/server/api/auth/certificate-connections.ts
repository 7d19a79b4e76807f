/**
 * Retires connections whose client certificate expires or is revoked. A client presents its
 * certificate only in the handshake, so it cannot use a renewed one until it reconnects.
 *
 * Draining starts shortly before expiry, so that no call fails if the client has a renewed file.
 * Connections that use only API tokens are not affected.
 */
import { requestLifeMsMax } from '../../../base/limits.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { hasExpired, type Proof, type VerifiedCertificate } from '../../../tls/proof.ts';
import { ExpiringCertificates } from './expiring-certificates.ts';
import type { UsersView } from './users.ts';

/** The node's client connections, by `address:port`. */
export interface ClientConnections {
  /** Returns the same object for as long as a TLS connection is open. */
  proofOf(peer: string): Proof | undefined;
  /** Asks the client to reconnect, and lets its open calls finish. */
  drain(peer: string): void;
  cutOff(peer: string): void;
}

interface Components {
  readonly clock: Clock;
  readonly users: UsersView | undefined;
  readonly connections: ClientConnections;
}

interface Connection {
  readonly peer: string;
  /** Whether the certificate was valid at the first call. */
  readonly wasValid: boolean;
  /** Wall-clock time. */
  readonly drainAtMs: number;
  /** Monotonic time; set when draining starts. */
  cutOffAtMs?: number;
}

const drainLeadMs = 3_000;

/** Tracks the connections whose calls authenticate by certificate. */
export class CertificateConnections {
  readonly expiring: ExpiringCertificates;
  readonly #components: Components;
  readonly #open = new Map<VerifiedCertificate, Connection>();

  constructor(components: Components) {
    this.#components = components;
    this.expiring = new ExpiringCertificates(components.clock);
  }

  /** Registers a connection at its first call. */
  track(peer: string, proof: VerifiedCertificate): void {
    if (this.#open.has(proof)) return;
    const earlyMs = proof.validUntilMs - drainLeadMs;
    // A client that reconnects with the same certificate may use it until it expires.
    const drainAtMs = this.#components.clock.realtimeMs() < earlyMs ? earlyMs : proof.validUntilMs;
    this.#open.set(proof, { peer, wasValid: this.#isValid(proof), drainAtMs });
    if (!this.#components.users?.current.revocations.includes(proof)) this.expiring.note(proof);
  }

  /** Drains a connection whose certificate became invalid while in use. @returns whether it did. */
  drainIfLapsed(proof: VerifiedCertificate): boolean {
    const connection = this.#open.get(proof);
    if (connection?.wasValid !== true || this.#isValid(proof)) return false;
    this.#drain(connection);
    return true;
  }

  isDraining(proof: Proof | undefined): boolean {
    return proof?.name !== undefined && this.#open.get(proof)?.cutOffAtMs !== undefined;
  }

  /** Drains the connections that are due, and closes those whose clients have not left in time. */
  sweep(): void {
    const { clock, connections } = this.#components;
    for (const [proof, connection] of this.#open) {
      const { peer, drainAtMs, cutOffAtMs = Number.POSITIVE_INFINITY } = connection;
      if (connections.proofOf(peer) !== proof) this.#open.delete(proof);
      else if (clock.monotonicMs() >= cutOffAtMs) connections.cutOff(peer);
      else if (clock.realtimeMs() >= drainAtMs || !this.#isValid(proof)) this.#drain(connection);
      else this.expiring.note(proof);
    }
  }

  #drain(connection: Connection): void {
    const { clock, connections } = this.#components;
    connection.cutOffAtMs ??= clock.monotonicMs() + drainLeadMs + requestLifeMsMax;
    connections.drain(connection.peer);
  }

  #isValid(proof: VerifiedCertificate): boolean {
    const { clock, users } = this.#components;
    return !hasExpired(proof, clock.realtimeMs()) && !users?.current.revocations.includes(proof);
  }
}

import type { VerifiedCertificate } from '../../../model/proof.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { formatTime } from '../../../runtime/format-time.ts';
import { renewalDueMs } from '../../../tls/expiry.ts';

interface Sighting {
  readonly certificate: VerifiedCertificate;
  /** Monotonic. */
  readonly seenAtMs: number;
  /** Whether the user has since presented a certificate that is not due for renewal. */
  isRenewed?: boolean;
}

/** Keeps the warning about a job that connects only briefly long enough for an alert to fire. */
const keptMs = 3_600_000;
/** An open connection is seen again within this time. */
const openMsMax = 2_000;
/** Such certificates are renewed automatically, and connections keep the old one until it expires. */
const shortLifeMsMax = 7 * 86_400_000;
const usersMax = 1_000;
const namedMax = 3;

/** Remembers the users who connect with a certificate that has expired or is due for renewal. */
export class ExpiringCertificates {
  readonly #clock: Clock;
  readonly #isRecognized: (certificate: VerifiedCertificate) => boolean;
  readonly #byUser = new Map<string, Sighting>();

  /** @param isRecognized whether a certificate is unrevoked and names a current user. */
  constructor(clock: Clock, isRecognized: (certificate: VerifiedCertificate) => boolean) {
    this.#clock = clock;
    this.#isRecognized = isRecognized;
  }

  /** Records that a connection uses a certificate, at its first call and then periodically. */
  note(certificate: VerifiedCertificate): void {
    if (!this.#isRecognized(certificate)) return;
    const { name, validFromMs, validUntilMs } = certificate;
    const isShortLived = validUntilMs - validFromMs <= shortLifeMsMax;
    const dueMs = isShortLived ? validUntilMs : renewalDueMs(validFromMs, validUntilMs);
    const known = this.#byUser.get(name.name);
    if (this.#clock.realtimeMs() < dueMs) {
      if (known !== undefined) known.isRenewed = true;
    } else if (known !== undefined || this.#byUser.size < usersMax) {
      const seenAtMs = this.#clock.monotonicMs();
      // Of several certificates in use, the first to expire is reported.
      const isLater = known !== undefined && validUntilMs > known.certificate.validUntilMs;
      if (!isLater || seenAtMs - known.seenAtMs > openMsMax)
        this.#byUser.set(name.name, { certificate, seenAtMs });
    }
  }

  /** The texts omit this node's name, so that status merges those of several nodes. */
  warnings(): readonly string[] {
    const nowMs = this.#clock.monotonicMs();
    for (const [user, { certificate, isRenewed, seenAtMs }] of this.#byUser) {
      const isOld = nowMs - seenAtMs > (isRenewed ? openMsMax : keptMs);
      if (isOld || !this.#isRecognized(certificate)) this.#byUser.delete(user);
    }
    const due = [...this.#byUser.values()]
      .map(({ certificate }) => certificate)
      .sort((one, other) => one.validUntilMs - other.validUntilMs);
    const named = due.slice(0, namedMax).map(({ name, validUntilMs }) => {
      const verb = this.#clock.realtimeMs() < validUntilMs ? 'expires' : 'expired';
      return `a client of user ${name.name} has a certificate that ${verb} at ${formatTime(validUntilMs)}: renew the certificate, and restart the client if it keeps using the old one`;
    });
    if (due.length <= namedMax) return named;
    return [...named, `the certificates of ${due.length - namedMax} more users need renewal`];
  }
}

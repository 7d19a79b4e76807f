import { isIP } from 'node:net';
import { formatHostPort, isLoopback } from '../../../model/node-address.ts';
import type { Timer } from '../../../runtime/clock.ts';
import { parseCertificateTime } from '../../../runtime/format-time.ts';
import { expiryWarning } from '../../../tls/expiry.ts';
import type { TlsIdentity } from '../../../tls/tls-identity.ts';
import type { UsersView } from '../../api/auth/users.ts';
import { revokedRemedy } from '../../peers/transport/peer-identity.ts';
import type { NodeContext } from '../../protocol/node-context.ts';
import { type Warning, warningsOf } from '../warning.ts';

interface SecuritySettings {
  /** The client address. */
  readonly address: { readonly host: string; readonly port: number };
  /** The node's certificate, if it has one. */
  readonly identity: { readonly current: TlsIdentity; readonly isStale?: boolean } | undefined;
  /** `undefined` if access control is disabled. */
  readonly users: UsersView | undefined;
  readonly replicas: { readonly isStale?: boolean };
}

const repeatMs = 86_400_000;

/**
 * A node's warnings about security and about files that it cannot reload. Certificate expiry and
 * unauthenticated access are logged once a day.
 */
export class SecurityWarnings {
  readonly #context: NodeContext;
  readonly #settings: SecuritySettings;
  #timer: Timer | undefined;

  constructor(context: NodeContext, settings: SecuritySettings) {
    this.#context = context;
    this.#settings = settings;
  }

  /** The warnings for status, each of which names this node. */
  get current(): readonly Warning[] {
    const { node } = this.#context;
    const { identity, users, replicas } = this.#settings;
    const open = this.#openAccess();
    const stale = (file: string): string =>
      `${node} cannot reload its ${file} and still uses the previous version: fix the error in its log`;
    return [
      ...warningsOf('certificate', [this.#expiry()]),
      ...warningsOf('open-access', [open && `${node}: ${open}`]),
      ...warningsOf('access', [
        this.isRevoked && revokedRemedy(node),
        users?.isStale && stale('users file'),
        identity?.isStale && stale('certificate'),
      ]),
      ...warningsOf('address', [replicas.isStale && stale('replicas file')]),
    ];
  }

  /** Whether this node's users file revokes the node's own certificate. */
  get isRevoked(): boolean {
    const { identity, users } = this.#settings;
    const { name, certificate } = identity?.current.own ?? {};
    if (name === undefined || certificate === undefined || users === undefined) return false;
    const validFromMs = parseCertificateTime(certificate.validFrom);
    return users.current.revocations.includes({ name, validFromMs });
  }

  start(): void {
    for (const message of [this.#expiry(), this.#openAccess()]) {
      if (message !== undefined) this.#context.logger.warn(message);
    }
    this.#timer = this.#context.clock.schedule(repeatMs, () => this.start());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #expiry(): string | undefined {
    const { node, clock } = this.#context;
    const { identity } = this.#settings;
    return identity && expiryWarning(identity.current, node, clock.realtimeMs());
  }

  #openAccess(): string | undefined {
    const { address, users } = this.#settings;
    return users === undefined ? openAccessWarning(address) : undefined;
  }
}

/** Warns about unauthenticated access, unless the node listens only on loopback. */
function openAccessWarning({ host, port }: SecuritySettings['address']): string | undefined {
  if (host === 'localhost' || (isIP(host) !== 0 && isLoopback(host))) return undefined;
  return `anyone who can reach ${formatHostPort({ host, port })} can read and write everything: see docs/operate/security.md`;
}

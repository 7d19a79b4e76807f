import { isIP } from 'node:net';
import { formatHostPort } from '../../model/node-address.ts';
import type { Timer } from '../../runtime/clock.ts';
import { expiryWarning } from '../../tls/expiry.ts';
import type { TlsIdentity } from '../../tls/tls-identity.ts';
import type { NodeContext } from '../protocol/node-context.ts';

interface SecuritySettings {
  /** The client address. */
  readonly address: { readonly host: string; readonly port: number };
  /** The node's certificate, if it has one. */
  readonly identity: { readonly current: TlsIdentity } | undefined;
  /** Whether access control is disabled. */
  readonly isOpen: boolean;
}

const repeatMs = 86_400_000;

/** Operator warnings about certificate expiry and unauthenticated access, logged once a day. */
export class Warnings {
  readonly #context: NodeContext;
  readonly #settings: SecuritySettings;
  #timer: Timer | undefined;

  constructor(context: NodeContext, settings: SecuritySettings) {
    this.#context = context;
    this.#settings = settings;
  }

  get sentences(): readonly string[] {
    const { node, clock } = this.#context;
    const { identity, address, isOpen } = this.#settings;
    const expiry = identity && expiryWarning(identity.current, node, clock.realtimeMs());
    return [expiry, isOpen ? openAccessWarning(address) : undefined].filter(
      (message) => message !== undefined,
    );
  }

  start(): void {
    for (const message of this.sentences) this.#context.logger.warn(message);
    this.#timer = this.#context.clock.schedule(repeatMs, () => this.start());
  }

  stop(): void {
    this.#timer?.cancel();
  }
}

/** Warns about unauthenticated access, unless the node listens only on loopback. */
function openAccessWarning({ host, port }: SecuritySettings['address']): string | undefined {
  const isLocal =
    host === 'localhost' || host === '::1' || (isIP(host) === 4 && /^127\./.test(host));
  if (isLocal) return undefined;
  return `anyone who can reach ${formatHostPort({ host, port })} can read and write everything: see docs/security.md`;
}

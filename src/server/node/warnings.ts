import { isIP } from 'node:net';
import { formatHostPort } from '../../model/node-address.ts';
import type { Timer } from '../../runtime/clock.ts';
import { expiryWarning } from '../../tls/expiry.ts';
import type { TlsIdentity } from '../../tls/tls-identity.ts';
import type { NodeContext } from '../protocol/node-context.ts';

/** What warnings depend on. */
interface Sight {
  /** Where clients reach the node. */
  readonly address: { readonly host: string; readonly port: number };
  /** The node's certificate, if it has one. */
  readonly identity: { readonly current: TlsIdentity } | undefined;
  /** Whether everybody may do everything. */
  readonly isOpen: boolean;
}

const repeatMs = 86_400_000;

/** What an operator has to see to before it does harm, a sentence each. The log has them once a day. */
export class Warnings {
  readonly #context: NodeContext;
  readonly #sight: Sight;
  #timer: Timer | undefined;

  constructor(context: NodeContext, sight: Sight) {
    this.#context = context;
    this.#sight = sight;
  }

  get sentences(): readonly string[] {
    const { node, clock } = this.#context;
    const { identity, address, isOpen } = this.#sight;
    const ends = identity && expiryWarning(identity.current, node, clock.realtimeMs());
    return [ends, isOpen ? opennessWarning(address) : undefined].filter(
      (sentence) => sentence !== undefined,
    );
  }

  start(): void {
    for (const sentence of this.sentences) this.#context.logger.warn(sentence);
    this.#timer = this.#context.clock.schedule(repeatMs, () => this.start());
  }

  stop(): void {
    this.#timer?.cancel();
  }
}

/** Says that a node is open to everybody, if others than this machine can reach it. */
function opennessWarning({ host, port }: Sight['address']): string | undefined {
  const isLocal =
    host === 'localhost' || host === '::1' || (isIP(host) === 4 && /^127\./.test(host));
  if (isLocal) return undefined;
  return `whoever reaches ${formatHostPort({ host, port })} can read and write everything: see docs/security.md`;
}

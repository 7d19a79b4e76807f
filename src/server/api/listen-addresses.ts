import { type AddressInfo, createServer } from 'node:net';
import { QuorateError } from '../../base/quorate-error.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import { FailureCauses } from '../../runtime/failure-causes.ts';
import type { HostResolver } from '../../runtime/host-resolver.ts';
import type { Logger } from '../../runtime/logger.ts';

interface ListenComponents {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly resolver: Pick<HostResolver, 'resolve'>;
}

const waitMsMax = 120_000;
const retryMs = 1_000;

/**
 * Resolves the host that a node listens on. Container platforms and cloud providers often publish a
 * machine's name after its services start, so failed lookups are retried for two minutes.
 *
 * @returns distinct IP addresses; none if `signal` aborted the wait.
 * @throws QuorateError CONFIGURATION if the name still does not resolve.
 */
export async function listenAddresses(
  { clock, logger, resolver }: ListenComponents,
  host: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const deadlineMs = clock.monotonicMs() + waitMsMax;
  const causes = new FailureCauses(clock);
  while (!signal.aborted) {
    try {
      const found = await resolver.resolve(host, retryMs);
      return signal.aborted ? [] : [...new Set(found.map(({ address }) => address))];
    } catch (cause: unknown) {
      const reason = (cause as Error).message;
      if (clock.monotonicMs() >= deadlineMs) {
        const message = `cannot listen: ${reason}. Correct the name, or pass an IP address with --host`;
        throw new QuorateError('CONFIGURATION', { host }, message, { cause });
      }
      if (causes.add(reason)) {
        logger.warn("waiting for this node's host name to resolve", { reason });
      }
      await sleep(clock, retryMs);
    }
  }
  return [];
}

/** Binds a port briefly. @returns the IP address as the kernel spells it, or the error's code. */
export function probeBind(ip: string, port: number): Promise<{ address?: string; code?: string }> {
  return new Promise((resolve) => {
    const probe = createServer((socket) => socket.destroy());
    probe.on('error', ({ code = '' }: NodeJS.ErrnoException) => resolve({ code }));
    probe.listen({ host: ip, port, exclusive: true }, () => {
      const { address } = probe.address() as AddressInfo;
      probe.close(() => resolve({ address }));
    });
  });
}

/** The remedy for an error for which {@link isAddressUnavailable} holds. */
export const unavailableAdvice =
  'this machine does not have that address. Check the host and what it resolves to. Behind NAT, pass --host 0.0.0.0. If the machine has a new address, read "Change the address of a node" in docs/operate/networking.md';

/** Binds each IP address that the machine has. @throws the error of `bind`, also if it has none. */
export async function bindAll(
  ips: readonly string[],
  bind: (ip: string) => Promise<void>,
): Promise<void> {
  const unavailable: unknown[] = [];
  for (const ip of ips) {
    await bind(ip).catch((error: unknown) => {
      // Many machines without IPv6 still resolve localhost to ::1.
      if (!isAddressUnavailable(error)) throw error;
      unavailable.push(error);
    });
  }
  if (unavailable.length === ips.length) throw unavailable.at(-1);
}

/** Whether a bind failed because the machine does not have the address, or cannot use it. */
export function isAddressUnavailable(error: unknown): boolean {
  const { code = '' } = error as NodeJS.ErrnoException;
  // A link-local address fails with EINVAL, because lookups omit its interface.
  return ['EADDRNOTAVAIL', 'EAFNOSUPPORT', 'EINVAL'].includes(code);
}

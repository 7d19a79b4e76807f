import { QuorateError } from '../../base/quorate-error.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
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
  let loggedReason: string | undefined;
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
      if (reason !== loggedReason) {
        logger.warn("waiting for this node's host name to resolve", { reason });
      }
      loggedReason = reason;
      await sleep(clock, retryMs);
    }
  }
  return [];
}

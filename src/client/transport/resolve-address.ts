import { QuorateError } from '../../base/quorate-error.ts';
import { parseHost } from '../../model/node-address.ts';
import { systemResolver } from '../../runtime/host-resolver.ts';

/** Long enough for the system resolver to give up on two name servers, at 5 s each. */
const slowLookupMs = 12_000;

/**
 * Waits until the host of `host:port` has resolved, so that a slow name server does not use up the
 * timeout of the connection attempt that follows.
 *
 * @throws QuorateError CONNECTION_FAILED with the DNS error as its reason.
 */
export async function resolveAddress(
  target: string,
  timeoutMs: number = slowLookupMs,
): Promise<void> {
  const host = target.slice(0, target.lastIndexOf(':'));
  try {
    await systemResolver.resolve(parseHost(host) ?? host, timeoutMs);
  } catch (cause: unknown) {
    const { message: reason } = cause as Error;
    const details = { target, mayHaveApplied: false, reason };
    throw new QuorateError('CONNECTION_FAILED', details, `cannot connect to ${target}: ${reason}`, {
      cause,
    });
  }
}

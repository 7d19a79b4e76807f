import type { LookupAddress } from 'node:dns';
import { lookup } from 'node:dns/promises';
import { isIP, type LookupFunction } from 'node:net';
import type { ResolvedEndpoint } from '../model/node-address.ts';
import type { Clock } from './clock.ts';
import { SystemClock } from './system-clock.ts';

type Addresses = readonly LookupAddress[];

interface HostState {
  /** Result of the last completed lookup. */
  result?: Addresses | Error;
  isResolving: boolean;
  readonly waiters: Set<() => void>;
}

/** How long a caller waits for a fresh result when an earlier one is available. */
const freshWaitMs = 100;

/**
 * Resolves host names for connections that are retried with short timeouts.
 *
 * `getaddrinfo` cannot be cancelled, and libuv runs only two calls at a time. One lookup per
 * connection attempt would therefore queue up without bound behind a slow name server, and every
 * result would arrive after its attempt had timed out. This resolver runs one lookup per host at a
 * time, and serves the previous result while a lookup is slow or the name servers are down.
 */
export class HostResolver {
  readonly #clock: Clock;
  readonly #lookup: (host: string) => Promise<Addresses>;
  readonly #hosts = new Map<string, HostState>();

  constructor(clock: Clock, lookupHost: (host: string) => Promise<Addresses>) {
    this.#clock = clock;
    this.#lookup = lookupHost;
  }

  /**
   * Returns the addresses of `host`. A lookup that outlasts `timeoutMs` continues for later callers.
   *
   * @throws Error whose message names the host and the cause.
   */
  resolve(host: string, timeoutMs: number): Promise<Addresses> {
    const family = isIP(host);
    if (family !== 0) return Promise.resolve([{ address: host, family }]);
    const state: HostState = this.#hosts.get(host) ?? { isResolving: false, waiters: new Set() };
    this.#hosts.set(host, state);
    return new Promise((resolve, reject) => {
      const settle = (): void => {
        timer.cancel();
        state.waiters.delete(settle);
        const result = state.result ?? new Error(`DNS lookup of ${host} has not finished yet`);
        if (result instanceof Error) reject(result);
        else resolve(result);
      };
      const waitMs = state.result === undefined ? timeoutMs : Math.min(timeoutMs, freshWaitMs);
      const timer = this.#clock.schedule(waitMs, settle);
      state.waiters.add(settle);
      if (!state.isResolving) void this.#refresh(host, state);
    });
  }

  /** Adds the result of the host's last lookup, without starting another. */
  endpointOf({ host, port }: Omit<ResolvedEndpoint, 'ips'>): ResolvedEndpoint {
    if (isIP(host) !== 0) return { host, port, ips: [host] };
    const result = this.#hosts.get(host)?.result;
    const found = result instanceof Error ? [] : (result ?? []);
    return { host, port, ips: [...new Set(found.map(({ address }) => address))] };
  }

  /** Adapts {@link resolve} to the `lookup` option of `net.connect`. */
  socketLookup(timeoutMs: number): LookupFunction {
    return (host, { all }, callback) => {
      this.resolve(host, timeoutMs).then(
        (found) => callback(null, all ? [...found] : (found[0]?.address ?? ''), found[0]?.family),
        (error: Error) => callback(error, []),
      );
    };
  }

  async #refresh(host: string, state: HostState): Promise<void> {
    state.isResolving = true;
    try {
      state.result = await this.#lookup(host);
    } catch (cause: unknown) {
      const { code } = cause as NodeJS.ErrnoException;
      const isUnknown = code === 'ENOTFOUND';
      const reason = isUnknown ? 'unknown host' : `no usable response from a name server (${code})`;
      if (isUnknown || !Array.isArray(state.result)) {
        state.result = new Error(`DNS lookup of ${host} failed: ${reason}`, { cause });
      }
    }
    state.isResolving = false;
    for (const settle of state.waiters) settle();
  }
}

/** The operating system's resolver. It is shared because libuv's limit applies to the process. */
export const systemResolver: HostResolver = new HostResolver(new SystemClock(), (host) =>
  lookup(host, { all: true }),
);

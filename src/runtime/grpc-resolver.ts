/** Makes gRPC resolve host names through the shared {@link systemResolver}. */
import { type ChannelOptions, experimental, status } from '@grpc/grpc-js';
import { systemResolver } from './host-resolver.ts';
import { onAbort } from './on-abort.ts';

const scheme = 'quorate-dns';
/** Shorter than a peer link's handshake timeout, so that the link reports DNS as the cause. */
export const lookupMsMax = 1_500;

/** The channel option for an `AbortSignal` that ends its connection attempts, and prevents new ones. */
export const socketSignalOption = 'quorate.socket_signal';

/**
 * grpc-js does not cancel a pending TCP connection when its channel closes, and can even start another.
 * It passes each address to `net.connect`, though, which reads `signal` once per attempt.
 */
function abortableAddress(host: string, port: number, closed: AbortSignal | undefined) {
  if (closed === undefined) return { host, port };
  let attempt: AbortController | undefined;
  onAbort(closed, () => attempt?.abort());
  return {
    host,
    port,
    get signal(): AbortSignal {
      // Node.js would still connect with an aborted signal.
      closed.throwIfAborted();
      // A shared signal would retain every socket, even after it has closed.
      attempt = new AbortController();
      return attempt.signal;
    },
  };
}

class SharedResolver implements experimental.Resolver {
  readonly #target: experimental.GrpcUri;
  readonly #signal: AbortSignal | undefined;
  #listener: experimental.ResolverListener | undefined;

  constructor(
    target: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    this.#target = target;
    this.#signal = options[socketSignalOption];
    this.#listener = listener;
  }

  static getDefaultAuthority(target: experimental.GrpcUri): string {
    return target.path;
  }

  updateResolution(): void {
    const { host = '', port = 0 } = experimental.splitHostPort(this.#target.path) ?? {};
    systemResolver.resolve(host, lookupMsMax).then(
      (found) => {
        // Addresses that are never reported must not listen to the signal.
        if (this.#listener === undefined) return;
        const endpoints = found.map(({ address }) => ({
          addresses: [abortableAddress(address, port, this.#signal)],
        }));
        this.#report(experimental.statusOrFromValue(endpoints));
      },
      ({ message: details }: Error) =>
        this.#report(experimental.statusOrFromError({ code: status.UNAVAILABLE, details })),
    );
  }

  destroy(): void {
    this.#listener = undefined;
  }

  /** Reports once: each connection attempt has its own channel, and gRPC would retry without pause. */
  #report(result: Parameters<experimental.ResolverListener>[0]): void {
    const listener = this.#listener;
    this.#listener = undefined;
    listener?.(result, {}, null, '');
  }
}

experimental.registerResolver(scheme, SharedResolver);

/** Returns the gRPC target for a node at `host:port`. */
export function resolvedTarget(address: string): string {
  return `${scheme}:${address}`;
}

/** Makes gRPC resolve host names through the shared {@link systemResolver}. */
import { type ChannelOptions, experimental, status } from '@grpc/grpc-js';
import { systemResolver } from './host-resolver.ts';

const scheme = 'quorate-dns';
/** Shorter than a peer link's handshake timeout, so that the link reports DNS as the cause. */
export const lookupMsMax = 1_500;

/**
 * The channel option for a function that returns the `AbortSignal` of each new socket. grpc-js does not
 * cancel a pending TCP connection when a channel closes, but it passes each address to `net.connect`.
 */
export const socketSignalOption = 'quorate.socket_signal';

class SharedResolver implements experimental.Resolver {
  readonly #target: experimental.GrpcUri;
  readonly #socketSignal: (() => AbortSignal) | undefined;
  #listener: experimental.ResolverListener | undefined;

  constructor(
    target: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    this.#target = target;
    this.#socketSignal = options[socketSignalOption];
    this.#listener = listener;
  }

  static getDefaultAuthority(target: experimental.GrpcUri): string {
    return target.path;
  }

  updateResolution(): void {
    const { host = '', port = 0 } = experimental.splitHostPort(this.#target.path) ?? {};
    systemResolver.resolve(host, lookupMsMax).then(
      (found) => {
        const endpoints = found.map(({ address }) => ({
          addresses: [this.#addressOf(address, port)],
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

  #addressOf(host: string, port: number) {
    const socketSignal = this.#socketSignal;
    return {
      host,
      port,
      get signal() {
        return socketSignal?.();
      },
    };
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

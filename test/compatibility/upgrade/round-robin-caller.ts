import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { type ServiceError, status } from '@grpc/grpc-js';
import {
  AcquireRequest,
  type AcquireResponse,
  LockServiceClient,
  type ReleaseRequest,
  type RenewRequest,
  type RenewResponse,
} from '../../../generated/quorate/v1/lock.ts';
import { channelCredentials } from '../../../src/client/transport/credentials.ts';
import type { NodeClient } from '../../../src/client/transport/node-client.ts';
import { durationToWire } from '../../../src/wire/version-proto.ts';
import type { UpgradeCluster } from './upgrade-cluster.ts';

/** A gRPC caller that sends each call to the next node, as the supplied service config does. */
export class RoundRobinCaller {
  readonly #locks: readonly LockServiceClient[];
  readonly #nodes: readonly NodeClient[];
  #calls = 0;

  constructor(cluster: UpgradeCluster) {
    const options = { 'grpc.max_reconnect_backoff_ms': 200 };
    const credentials = channelCredentials(cluster.credentials, () => undefined);
    this.#nodes = cluster.names.map((node) => cluster.clientOf(node));
    this.#locks = cluster.names.map(
      (node) => new LockServiceClient(cluster.address(node), credentials, options),
    );
  }

  /** Adds 1 through the next node. @returns the version of the sum. @throws QuorateError */
  async increment(key: string): Promise<string> {
    return (await this.#next(this.#nodes).increment(key, 1n)).version;
  }

  /** Runs `work` under a lock of LockService, unless its grant has expired. */
  async lock(name: string, work: (lock: { token: string }) => Promise<void>): Promise<void> {
    const ttl = durationToWire(5_000);
    const request = AcquireRequest.fromPartial({ name, ttl, waiterId: randomUUID() });
    const [{ lease, token, validFor }] = (await this.#retry((stub) =>
      once(
        stub.acquire(request).on('error', () => undefined),
        'data',
      ),
    )) as [AcquireResponse];
    const renew = (stub: LockServiceClient) =>
      promisify<RenewRequest, RenewResponse>(stub.renew.bind(stub))({ lease });
    if (validFor === undefined && !(await this.#retry(renew)).held) return;
    await work({ token });
    await this.#retry((stub) =>
      promisify<ReleaseRequest, unknown>(stub.release.bind(stub))({ lease }),
    );
  }

  close(): void {
    for (const stub of this.#locks) stub.close();
  }

  #next<Stub>(stubs: readonly Stub[]): Stub {
    return stubs[this.#calls++ % stubs.length] as Stub;
  }

  async #retry<Result>(call: (stub: LockServiceClient) => Promise<Result>): Promise<Result> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await call(this.#next(this.#locks));
      } catch (error: unknown) {
        if ((error as ServiceError).code !== status.UNAVAILABLE || attempt === 50) throw error;
        await sleep(20);
      }
    }
  }
}

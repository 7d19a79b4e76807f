import { Delivery } from '../../../src/server/api/request/response-quota.ts';
import { fakeConnection } from '../../support/network/fake-connection.ts';
import { responseQuotaOf } from '../../support/network/simulated-pipeline.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SimulatedConnection } from '../../support/simulated-connection.ts';
import type { SeededRandom } from '../../support/simulated-time.ts';

const connectionFaults = ['reset', 'drain', 'stall-requests', 'stall-responses'] as const;

/** A connection, and the times until which each of its directions is stalled. */
interface Route {
  readonly client: number;
  readonly connection: SimulatedConnection;
  readonly stalls: { requestsUntilMs: number; responsesUntilMs: number };
}

/**
 * Faults between typed clients and nodes. Connections are reset, drained or stalled in one
 * direction, responses are lost, a client loses all its connections, and other consumers
 * hold most of a node's response quota for a while.
 */
export class ClientFaults {
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #delayMsMax: number;
  /** The latest connection of each client to each node. */
  readonly #routes = new Map<string, Route>();
  /** The fraction of request messages after which a consumer takes the quota. */
  readonly #consumerShare: number;
  /** The fraction of response messages whose connection is reset before they arrive. */
  readonly #lostShare: number;
  #endMs = 0;
  #offlineClient: number | undefined;

  constructor(cluster: SimulatedCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
    this.#delayMsMax = random.pick([1, 3, 10]);
    this.#consumerShare = random.pick([0, 0.05, 0.25]);
    this.#lostShare = random.pick([0, 0.02, 0.1]);
  }

  /** Opens a connection that is subject to the faults. */
  open(client: number, node: string): SimulatedConnection {
    const stalls = { requestsUntilMs: 0, responsesUntilMs: 0 };
    const delayMs = (untilMs: number) =>
      Math.max(0, untilMs - this.#cluster.time.nowMs) + 1 + this.#random.below(this.#delayMsMax);
    const connection: SimulatedConnection = new SimulatedConnection(this.#cluster, node, {
      requestDelayMs: () => {
        const arrivalInMs = delayMs(stalls.requestsUntilMs);
        this.#mayHoldQuota(node, arrivalInMs);
        return arrivalInMs;
      },
      responseDelayMs: () => {
        this.#mayLoseResponse(connection);
        return delayMs(stalls.responsesUntilMs);
      },
    });
    this.#routes.set(`${client} ${node}`, { client, connection, stalls });
    if (client === this.#offlineClient) connection.close();
    return connection;
  }

  /** Starts faults until `endMs`. Stalls and consumers that are active then end by themselves. */
  async run(endMs: number): Promise<void> {
    this.#endMs = endMs;
    const hasOutage = this.#random.fraction() < 0.25;
    await Promise.all([this.#disturbConnections(endMs), hasOutage && this.#takeOffline(endMs)]);
  }

  /** Disconnects one client, sometimes for longer than any recipe retries. */
  async #takeOffline(endMs: number): Promise<void> {
    const { time } = this.#cluster;
    const random = this.#random;
    await time.sleep(random.below(endMs - time.nowMs));
    const { client } = random.pick([...this.#routes.values()]);
    const routes = () => [...this.#routes.values()].filter((route) => route.client === client);
    // The nodes execute the last requests, but their responses never arrive.
    for (const { stalls } of routes()) stalls.responsesUntilMs = time.nowMs + 200;
    await time.sleep(random.below(200));
    this.#offlineClient = client;
    for (const { connection } of routes()) connection.close();
    await time.sleep(random.pick([1_000, 3_000, 15_000]));
    this.#offlineClient = undefined;
  }

  async #disturbConnections(endMs: number): Promise<void> {
    const { time } = this.#cluster;
    const random = this.#random;
    const kinds = connectionFaults.filter(() => random.fraction() < 0.6);
    const gapMsMax = random.pick([100, 400, 1_500]);
    while (kinds.length > 0 && time.nowMs < endMs) {
      await time.sleep(1 + random.below(gapMsMax));
      const { connection, stalls } = random.pick([...this.#routes.values()]);
      const untilMs = time.nowMs + logUniform(random, 20, 3_000);
      const kind = random.pick(kinds);
      if (kind === 'reset') connection.close();
      else if (kind === 'drain') connection.drain();
      else if (kind === 'stall-requests') stalls.requestsUntilMs = untilMs;
      else stalls.responsesUntilMs = untilMs;
    }
  }

  /** A reset at a random time rarely falls between a write's commit and the arrival of its response. */
  #mayLoseResponse(connection: SimulatedConnection): void {
    const { time } = this.#cluster;
    if (time.nowMs >= this.#endMs || this.#random.fraction() >= this.#lostShare) return;
    time.at(time.nowMs, () => connection.close());
  }

  /**
   * Sometimes lets a consumer take the quota just after a request has arrived. The consumer stands for
   * the unread responses of other clients, lists and exports: a pipeline throttles itself, so its own
   * responses rarely fill the quota.
   */
  #mayHoldQuota(node: string, arrivalInMs: number): void {
    const { time } = this.#cluster;
    const random = this.#random;
    if (time.nowMs >= this.#endMs || random.fraction() >= this.#consumerShare) return;
    const host = this.#cluster.host(node);
    const { capacity } = this.#cluster;
    const bytesMax = capacity.responseQuotaBytesMax;
    host.schedule(arrivalInMs + logUniform(random, 1, 50), () => {
      const quota = responseQuotaOf(host, capacity);
      const delivery = new Delivery({ connection: fakeConnection() });
      const bytes = bytesMax - quota.bytes - logUniform(random, 4_096, bytesMax / 64);
      if (bytes <= 0) return;
      quota.add(delivery, bytes);
      host.schedule(logUniform(random, 10, 300), () => quota.close(delivery));
    });
  }
}

/** A whole number of which every order of magnitude in the range is equally likely. */
function logUniform(random: SeededRandom, min: number, max: number): number {
  return Math.floor(min * (max / min) ** random.fraction());
}

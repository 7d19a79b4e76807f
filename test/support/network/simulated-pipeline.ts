/** The server's end of a simulated Pipeline stream: the real session, without gRPC. */

import type { CapacityLimits } from '../../../src/base/capacity-limits.ts';
import type { QuorateError } from '../../../src/base/quorate-error.ts';
import type { PipelineEvents } from '../../../src/client/transport/pipeline-stream.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import {
  type PipelineComponents,
  PipelineSession,
} from '../../../src/server/api/grpc/pipeline-session.ts';
import { type Client, ResponseQuota } from '../../../src/server/api/request/response-quota.ts';
import type { SimulatedHost } from '../simulated-time.ts';
import { fakeConnection } from './fake-connection.ts';

/** The delays of the next message between a client and a node. */
export interface ClientLink {
  requestDelayMs(): number;
  /** Includes the time until the client reads the response, which holds the node's quota. */
  responseDelayMs(): number;
}

export const fastLink: ClientLink = { requestDelayMs: () => 0, responseDelayMs: () => 1 };

const quotas = new WeakMap<SimulatedHost, ResponseQuota>();
const disconnects = new WeakMap<Client, () => void>();

/** The quota that all clients of a node's process share. */
export function responseQuotaOf(host: SimulatedHost, capacity: CapacityLimits): ResponseQuota {
  const cutOff = (clients: readonly Client[]) => {
    for (const client of clients) disconnects.get(client)?.();
  };
  const quota =
    quotas.get(host) ??
    new ResponseQuota(host, { bytesMax: capacity.responseQuotaBytesMax, cutOff });
  quotas.set(host, quota);
  return quota;
}

interface SimulatedPipelineInit {
  readonly host: SimulatedHost;
  readonly handlers: PipelineComponents['handlers'];
  readonly capacity: CapacityLimits;
  readonly link: ClientLink;
  readonly onMessage: PipelineEvents['onMessage'];
  /** The node has ended the stream, after its last response. */
  readonly onEnd: (error?: QuorateError) => void;
  /** The quota has closed the connection to free memory. */
  readonly onCutOff: () => void;
}

/** Carries messages to and from a session. As with TCP, each direction keeps its order. */
export class SimulatedPipeline {
  readonly #init: SimulatedPipelineInit;
  readonly #session: PipelineSession;
  /** When the latest message in each direction arrives. */
  readonly #arrivalsMs = { request: 0, response: 0 };
  /** The undelivered messages. Timers alone could reorder them, because the host's clock drifts. */
  readonly #inTransit: Record<'request' | 'response', (() => void)[]> = {
    request: [],
    response: [],
  };

  constructor(init: SimulatedPipelineInit) {
    const { host, handlers, capacity, link, onMessage, onEnd, onCutOff } = init;
    const client = { connection: fakeConnection() };
    disconnects.set(client, onCutOff);
    const end = (error?: QuorateError) => this.#afterLast('response', () => onEnd(error));
    const responseQuota = responseQuotaOf(host, capacity);
    this.#init = init;
    this.#session = new PipelineSession(
      { clock: host, responseQuota, capacity, logger: silentLogger, handlers },
      client,
      {
        write: (message, onSent) =>
          this.#send('response', link.responseDelayMs(), () => {
            onMessage(message);
            onSent();
          }),
        pause: () => undefined,
        resume: () => undefined,
        end,
        fail: end,
      },
    );
  }

  write(message: Buffer): void {
    const copy = Buffer.from(message);
    this.#send('request', this.#init.link.requestDelayMs(), () => this.#session.onMessage(copy));
  }

  /** Ends the stream gracefully, as a node does when it shuts down. */
  drain(): void {
    this.#init.host.run(() => this.#session.stop());
  }

  /** Closes the client's end. The node still executes the requests that are in flight. */
  close(): void {
    this.#afterLast('request', () => this.#session.onClosed());
  }

  #send(direction: 'request' | 'response', delayMs: number, deliver: () => void): void {
    const { host } = this.#init;
    const nowMs = host.monotonicMs();
    this.#arrivalsMs[direction] = Math.max(this.#arrivalsMs[direction], nowMs + delayMs);
    const inTransit = this.#inTransit[direction];
    inTransit.push(deliver);
    host.schedule(this.#arrivalsMs[direction] - nowMs, () => inTransit.shift()?.());
  }

  #afterLast(direction: 'request' | 'response', deliver: () => void): void {
    if (this.#inTransit[direction].length > 0) this.#send(direction, 0, deliver);
    else this.#init.host.run(deliver);
  }
}

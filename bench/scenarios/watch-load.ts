import { createHistogram } from 'node:perf_hooks';
import { Client, type ClientReadableStream, credentials } from '@grpc/grpc-js';
import {
  KeyValueServiceService,
  WatchRequest,
  WatchResponse,
} from '../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { channelOptions } from '../../src/client/transport/channel.ts';
import type { Clock } from '../../src/runtime/clock.ts';

/** Only one in this many watchers decodes its events, to save CPU in the load generator. */
const decodingEvery = 10;
const watchersPerConnection = 25;

/**
 * Runs many watchers on one prefix and measures the delay from a write's acknowledgement to its
 * event. Each write has a unique sequence number as its value.
 */
export class WatchLoad {
  /** Delay from acknowledgement to event, in microseconds; 1 if the event arrived first. */
  readonly delays = createHistogram();
  /** Messages received by all watchers. */
  messages = 0;
  readonly #clock: Clock;
  readonly #clients: Client[] = [];
  readonly #calls: ClientReadableStream<Buffer>[] = [];
  /** Acknowledgement time by sequence number. */
  readonly #acknowledgedMs = new Map<string, number>();
  /** The number of events that arrived before the acknowledgement, by sequence number. */
  readonly #early = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Opens the watches and waits until all have caught up. */
  async open(addresses: readonly string[], watchers: number, prefix: string): Promise<void> {
    const opened = Array.from({ length: watchers }, (_, index) => {
      const needsConnection = index % watchersPerConnection === 0;
      if (needsConnection) {
        const address = addresses[this.#clients.length % addresses.length] ?? '';
        this.#clients.push(new Client(address, credentials.createInsecure(), channelOptions));
      }
      return this.#watch(this.#clients.at(-1) as Client, prefix, index % decodingEvery === 0);
    });
    await Promise.all(opened);
  }

  acknowledged(value: string): void {
    this.#acknowledgedMs.set(value, this.#clock.monotonicMs());
    for (let count = this.#early.get(value) ?? 0; count > 0; count--) this.delays.record(1);
    this.#early.delete(value);
  }

  close(): void {
    for (const call of this.#calls) call.cancel();
    for (const client of this.#clients) client.close();
  }

  #watch(client: Client, prefix: string, isDecoding: boolean): Promise<void> {
    const request = { keys: { $case: 'prefix', value: prefix }, includeCurrent: false } as const;
    const call = client.makeServerStreamRequest<WatchRequest, Buffer>(
      KeyValueServiceService.watch.path,
      (message) => Buffer.from(WatchRequest.encode(message).finish()),
      (bytes) => bytes,
      { ...request, position: Buffer.alloc(0) },
    );
    this.#calls.push(call);
    return new Promise((resolve, reject) => {
      let isCurrent = false;
      call.on('error', (error) => reject(QuorateError.from(error)));
      call.on('data', (bytes: Buffer) => {
        this.messages++;
        if (isCurrent && !isDecoding) return;
        const response = WatchResponse.decode(bytes);
        isCurrent ||= response.isCurrent;
        if (isCurrent) resolve();
        for (const { valueForm } of response.changes) this.#recordEvent(String(valueForm?.value));
      });
    });
  }

  #recordEvent(value: string): void {
    const acknowledgedMs = this.#acknowledgedMs.get(value);
    if (acknowledgedMs === undefined) this.#early.set(value, (this.#early.get(value) ?? 0) + 1);
    else {
      const delayMs = this.#clock.monotonicMs() - acknowledgedMs;
      this.delays.record(Math.max(1, Math.round(delayMs * 1_000)));
    }
  }
}

/**
 * Shows whether an export of real nodes holds one instant. A sale writes its number to `seat`, and then
 * to `ticket`. Other keys sort between the two, so a live export can have a ticket without its seat.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { NodeClient } from '../../../src/client/transport/node-client.ts';

/** The keys between the two hold 10 MB, which is more than the buffers of an export's stream. */
const sessionCount = 100;
const sessionText = 'x'.repeat(100_000);

/** The sales in an export, and what its last record says about them. */
export interface ExportedSales {
  readonly seat: number;
  readonly ticket: number;
  readonly oneInstant: boolean | undefined;
}

export class TicketSales {
  readonly #client: NodeClient;
  /** The number of the last completed sale. */
  sold = 0;

  constructor(client: NodeClient) {
    this.#client = client;
  }

  /** Writes the keys between the two, and the first sale. */
  async start(): Promise<void> {
    for (let index = 0; index < sessionCount; index++)
      await this.#client.put(`session:${index}`, { kind: 'text', text: sessionText });
    await this.sell();
  }

  async sell(): Promise<void> {
    const value = { kind: 'text', text: String(this.sold + 1) } as const;
    await this.#client.put('seat', value);
    await this.#client.put('ticket', value);
    this.sold++;
  }

  /** Sells continuously until the action ends. */
  async during<Result>(action: () => Promise<Result>): Promise<Result> {
    let isRunning = true;
    const keepSelling = async () => {
      while (isRunning) await this.sell();
    };
    const acting = action().finally(() => {
      isRunning = false;
    });
    const [result] = await Promise.all([acting, keepSelling()]);
    return result;
  }

  /** What an export must hold if its instant is now. */
  get instant(): ExportedSales {
    return { seat: this.sold, ticket: this.sold, oneInstant: true };
  }
}

/** Reads an export file, and checks that it has every key. */
export function salesIn(file: string): ExportedSales {
  const lines = readFileSync(file, 'utf8').trimEnd().split('\n');
  assert.equal(lines.length, sessionCount + 2);
  const [first, last] = [lines[0], lines.at(-1)].map((line = '') => JSON.parse(line));
  assert.deepEqual([first.key, last.key], ['seat', 'ticket']);
  const { oneInstant } = last.total;
  return { seat: Number(first.value), ticket: Number(last.value), oneInstant };
}

/** Runs an action after the first batch of the next export that this process reads. */
export function duringNextExport({ mock }: TestContext, action: () => Promise<unknown>): void {
  const { exportEntries } = NodeClient.prototype;
  async function* interrupted(this: NodeClient, ...args: Parameters<typeof exportEntries>) {
    let isFirst = true;
    for await (const entries of exportEntries.apply(this, args)) {
      yield entries;
      if (isFirst) await action();
      isFirst = false;
    }
  }
  mock.method(NodeClient.prototype, 'exportEntries', interrupted, { times: 1 });
}

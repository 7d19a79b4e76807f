import { setTimeout as sleep } from 'node:timers/promises';
import { formatHex } from '../../../src/base/bytes.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import type { NodeClient } from '../../../src/client/transport/node-client.ts';
import { problemsOf } from '../../simulation/checkers/check-history.ts';
import type { Call } from '../../simulation/checkers/history.ts';
import { type ProcessCluster, until } from '../processes.ts';
import type { SeededRandom } from '../simulated-time.ts';

/**
 * Options for a load of QUORUM puts and deletes that verifies that acknowledged writes survive
 * kills. Each key has one writer, and the keys cover the whole ring.
 */
export interface KillLoadOptions {
  readonly writers: number;
  readonly keysPerWriter: number;
  readonly timeoutMs: number;
}

const writePauseMsMax = 20;

interface Writer {
  readonly keys: readonly Uint8Array[];
  /** Whether the writer is paused between writes. */
  isResting: boolean;
}

export class KillLoad {
  readonly calls: Call[] = [];
  readonly #cluster: ProcessCluster;
  readonly #random: SeededRandom;
  readonly #clients: ReadonlyMap<string, NodeClient>;
  readonly #writers: readonly Writer[];
  readonly #down = new Set<string>();
  #state: 'resting' | 'writing' | 'ended' = 'resting';
  #running: Promise<unknown> = Promise.resolve();
  #sequence = 0;

  constructor(cluster: ProcessCluster, random: SeededRandom, options: KillLoadOptions) {
    const { timeoutMs, writers, keysPerWriter } = options;
    this.#cluster = cluster;
    this.#random = random;
    this.#clients = new Map(
      cluster.names.map((name) => [name, cluster.client(name, { timeoutMs })] as const),
    );
    this.#writers = Array.from({ length: writers }, (_, writer) => ({
      keys: Array.from({ length: keysPerWriter }, (_, index) =>
        Uint8Array.of((writer * keysPerWriter + index) % 256, writer, index),
      ),
      isResting: true,
    }));
  }

  start(): void {
    this.#running = Promise.all(this.#writers.map((writer) => this.#write(writer)));
  }

  async stop(): Promise<void> {
    this.#state = 'ended';
    await this.#running;
  }

  resume(): void {
    this.#state = 'writing';
  }

  /** Pauses the writers and waits for in-flight writes. */
  async rest(): Promise<void> {
    this.#state = 'resting';
    await until('no write is under way', () => this.#writers.every(({ isResting }) => isResting));
  }

  /** Kills nodes and restarts them after `afterMs` while the load continues. */
  async killAndRestart(names: readonly string[], afterMs: number): Promise<void> {
    // Writers avoid these nodes, because calls to them would only have unknown outcomes.
    for (const name of names) this.#down.add(name);
    await Promise.all(names.map((name) => this.#cluster.kill(name)));
    await sleep(afterMs);
    await Promise.all(names.map((name) => this.#cluster.restart(name)));
    await until('clients find the nodes again', () => this.#areConnected(names));
    this.#down.clear();
  }

  /** A client keeps failing after a refused connection until it reconnects. */
  async #areConnected(names: readonly string[]): Promise<boolean> {
    const connections = names.map((name) => this.#clients.get(name)?.connect(1_000));
    return (await Promise.allSettled(connections)).every(({ status }) => status === 'fulfilled');
  }

  /** Reads every key at QUORUM, each through some node. No write may be under way. */
  async check(): Promise<void> {
    for (const { keys } of this.#writers) {
      await Promise.all(keys.map((key) => this.#checkKey(key)));
    }
  }

  /** Returns one message per consistency violation so far. */
  problems(): readonly string[] {
    return problemsOf(this.calls);
  }

  async #checkKey(key: Uint8Array): Promise<void> {
    for (let tries = 0; tries < 20; tries++) {
      const { outcome } = await this.#call('get', key);
      if (outcome === 'ok') return;
      await sleep(100);
    }
    throw new Error(`${formatHex(key)} cannot be read`);
  }

  async #write(writer: Writer): Promise<void> {
    while (this.#state !== 'ended') {
      writer.isResting = this.#state === 'resting';
      if (writer.isResting || this.#down.size === this.#clients.size) {
        await sleep(5);
        continue;
      }
      await this.#writeOnce(writer);
      // Leave CPU time for restarting nodes.
      await sleep(this.#random.below(writePauseMsMax));
    }
  }

  async #writeOnce({ keys }: Writer): Promise<void> {
    const kind = this.#random.below(5) === 0 ? 'delete' : 'put';
    const { outcome } = await this.#call(kind, this.#random.pick(keys));
    if (outcome !== 'ok') await sleep(10);
  }

  /** Makes a call through some node that runs, and adds it to the history. */
  async #call(kind: Call['kind'], key: Uint8Array): Promise<Call> {
    const up = [...this.#clients].filter(([name]) => !this.#down.has(name));
    const [name, client] = this.#random.pick(up);
    const text =
      kind === 'put' ? `${this.#sequence++}${'.'.repeat(this.#random.below(500))}` : undefined;
    const startMs = performance.now();
    const begun = { client: name, key: formatHex(key), kind, level: 'QUORUM', startMs } as const;
    const heard = await ask(client, key, kind, text);
    const call = { ...begun, ...heard, endMs: performance.now() };
    this.calls.push(call);
    return call;
  }
}

async function ask(
  client: NodeClient,
  key: Uint8Array,
  kind: Call['kind'],
  text: string | undefined,
): Promise<Pick<Call, 'outcome' | 'version' | 'text'>> {
  try {
    if (kind === 'get') {
      const { value, version } = await client.get(key);
      return { outcome: 'ok', version, text: value?.kind === 'text' ? value.text : undefined };
    }
    const write = text === undefined ? client.delete(key) : client.put(key, { kind: 'text', text });
    return { outcome: 'ok', version: (await write).version, text };
  } catch (error: unknown) {
    const isUncertain = kind !== 'get' && QuorateError.from(error).mayHaveApplied;
    return { outcome: isUncertain ? 'uncertain' : 'failed', version: '', text };
  }
}

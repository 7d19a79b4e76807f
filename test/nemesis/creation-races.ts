import { QuorateError } from '../../src/base/quorate-error.ts';
import type { GetResult } from '../../src/client/transport/responses.ts';
import type { Call } from '../simulation/checkers/history.ts';
import type { SeededRandom } from '../support/simulated-time.ts';
import type { NemesisCluster } from './nemesis-cluster.ts';

export interface CreationRacesOptions {
  /** Races per second. */
  readonly rate: number;
  readonly timeoutMs: number;
}

type Answer = Pick<Call, 'text' | 'version'> & Partial<Call>;

const contenders = 3;
const readers = 16;
const readAttemptsMax = 5;

/**
 * Creates fresh keys with `if_absent` through several nodes at once, as clients that contend for a
 * new lock do. The first write of a key has no predecessor, so the steady load, which reuses its
 * keys, rarely takes this path.
 *
 * Each call goes to one node, even a faulty one, and is not retried. The calls are therefore
 * checked for consistency but do not count toward the success rates.
 */
export class CreationRaces {
  readonly calls: Call[] = [];
  /** The races in which at least two nodes gave a definite answer. */
  contested = 0;
  readonly #cluster: NemesisCluster;
  readonly #random: SeededRandom;
  readonly #options: CreationRacesOptions;
  readonly #keys: string[] = [];
  readonly #open = new Set<Promise<void>>();
  #clients = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(cluster: NemesisCluster, random: SeededRandom, options: CreationRacesOptions) {
    this.#cluster = cluster;
    this.#random = random;
    this.#options = options;
  }

  start(): void {
    this.#timer = setInterval(() => {
      const race: Promise<void> = this.#race().then(() => {
        this.#open.delete(race);
      });
      this.#open.add(race);
    }, 1_000 / this.#options.rate);
  }

  /** Settles when the last race has ended. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#open);
  }

  /** Reads every key at QUORUM, as part of the history. @returns the unreadable keys. */
  async readAll(): Promise<readonly string[]> {
    const left = [...this.#keys];
    const unread: string[] = [];
    const read = async () => {
      for (let key = left.pop(); key !== undefined; key = left.pop()) {
        let isRead = false;
        for (let attempt = 0; !isRead && attempt < readAttemptsMax; attempt++) {
          isRead = (await this.#read(key)).outcome === 'ok';
        }
        if (!isRead) unread.push(key);
      }
    };
    await Promise.all(Array.from({ length: readers }, read));
    return unread;
  }

  async #race(): Promise<void> {
    const key = `race:${this.#keys.length}`;
    this.#keys.push(key);
    const nodes = [...this.#cluster.names];
    while (nodes.length > contenders) nodes.splice(this.#random.below(nodes.length), 1);
    const calls = await Promise.all(nodes.map((node) => this.#create(key, node)));
    if (calls.filter(({ outcome }) => outcome === 'ok').length > 1) this.contested++;
    await this.#read(key);
  }

  #create(key: string, node: string): Promise<Call> {
    const write = { kind: 'put', text: node, replaced: { text: undefined } } as const;
    return this.#record(key, write, async () => {
      const value = { kind: 'text', text: node } as const;
      const { timeoutMs } = this.#options;
      const result = await this.#cluster.client(node).putIf(key, value, undefined, { timeoutMs });
      return result.applied ? { ...write, version: result.version } : answerOf(result.current);
    });
  }

  #read(key: string): Promise<Call> {
    return this.#record(key, { kind: 'get', text: undefined }, async () => {
      const client = this.#cluster.client(this.#cluster.nextHealthy());
      return answerOf(await client.get(key, { timeoutMs: this.#options.timeoutMs }));
    });
  }

  async #record(
    key: string,
    request: Pick<Call, 'kind' | 'text' | 'replaced'>,
    send: () => Promise<Answer>,
  ): Promise<Call> {
    const begun = {
      client: `racer${this.#clients++}`,
      key: Buffer.from(key).toString('hex'),
      kind: request.kind,
      level: 'QUORUM',
      startMs: performance.now(),
    } as const;
    const call = await send().then(
      (answer): Call => ({ ...begun, ...answer, outcome: 'ok', endMs: performance.now() }),
      (error: unknown): Call => {
        const isUncertain = request.kind === 'put' && QuorateError.from(error).mayHaveApplied;
        const outcome = isUncertain ? 'uncertain' : 'failed';
        const endMs = isUncertain ? undefined : performance.now();
        return { ...begun, ...request, version: '', outcome, endMs };
      },
    );
    this.calls.push(call);
    return call;
  }
}

/** A write whose condition failed is recorded as a get. */
function answerOf({ value, version }: Pick<GetResult, 'value' | 'version'>): Answer {
  return { kind: 'get', text: value?.kind === 'text' ? value.text : undefined, version };
}

import { type QuorateClient, QuorateError } from '../../../src/client/index.ts';
import { until } from '../processes.ts';

/** The keys that it writes. */
export const keys = Array.from({ length: 32 }, (_, index) => index * 8);

/** Writes growing numbers to each key, one after the other, and reads them back. */
export class NumberLoad {
  readonly #client: QuorateClient;
  /** Per key: the last acknowledged number, and the numbers whose outcome is unknown. */
  readonly #acknowledged = new Map<number, number>();
  readonly #uncertain = new Map<number, number[]>();
  readonly failedReads: QuorateError[] = [];
  readonly failedWrites: QuorateError[] = [];
  readonly wrong: string[] = [];
  rounds = 0;
  #isStopping = false;
  readonly #workers: Promise<unknown>;

  constructor(client: QuorateClient) {
    this.#client = client;
    this.#workers = Promise.all(keys.map((key) => this.#work(key)));
  }

  /** Waits for `rounds` more rounds of writes and reads. */
  async more(rounds: number): Promise<void> {
    const enough = this.rounds + rounds;
    await until(`${rounds} more rounds`, () => this.rounds >= enough, 20_000);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#workers;
  }

  async #work(key: number): Promise<void> {
    for (let number = 1; !this.#isStopping; number++) {
      await this.#write(key, number);
      await this.#read(key);
      this.rounds++;
    }
  }

  async #write(key: number, number: number): Promise<void> {
    try {
      await this.#client.put(key, String(number));
      this.#acknowledged.set(key, number);
    } catch (thrown: unknown) {
      const error = QuorateError.from(thrown);
      this.failedWrites.push(error);
      if (!error.mayHaveApplied) return;
      this.#uncertain.set(key, [...(this.#uncertain.get(key) ?? []), number]);
    }
  }

  async #read(key: number): Promise<void> {
    try {
      const number = Number((await this.#client.get(key)) ?? 0);
      const acknowledged = this.#acknowledged.get(key) ?? 0;
      const maybe = this.#uncertain.get(key) ?? [];
      // A read must return the last acknowledged write or a write with unknown outcome.
      if (number === acknowledged || maybe.includes(number)) return;
      this.wrong.push(`key ${key} has ${number}, and ${acknowledged} was acknowledged`);
    } catch (error: unknown) {
      this.failedReads.push(QuorateError.from(error));
    }
  }
}

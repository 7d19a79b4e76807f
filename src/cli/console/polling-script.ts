import { RecentMap } from '../../base/recent-map.ts';

const readLine = /^\s*((get|exists|ttl|list|locks|locate|status|ping|level)(\s|$)|#|$)/i;
/** A longer piece of input comes from a file or from a producer that does not pause. */
const pollLengthMax = 1_024;
const pollsMax = 64;

/**
 * Recognizes a loop that polls through the console, as in
 * `while echo get key; do sleep 1; done | quorate console | grep -m1 ready`.
 *
 * A script outlives its reader, because its remaining lines may write. Such a loop ends only when
 * the console does, so it would run forever.
 */
export class PollingScript {
  readonly #polls = new RecentMap<true>(pollsMax);
  #hasOnlyReads = true;
  #isRepeating = false;

  /** Whether the input has had only reads, and its latest piece repeats an earlier one. */
  get isPolling(): boolean {
    return this.#hasOnlyReads && this.#isRepeating;
  }

  /** Passes on the input unchanged. */
  async *observe(input: AsyncIterable<string>): AsyncIterable<string> {
    for await (const text of input) {
      this.#hasOnlyReads &&= text.split(/[\r\n]/).every((line) => readLine.test(line));
      this.#isRepeating = this.#polls.get(text) === true;
      if (text.length <= pollLengthMax) this.#polls.set(text, true);
      yield text;
    }
  }
}

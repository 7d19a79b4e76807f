import { QuorateError } from '../../../src/base/quorate-error.ts';

/** The response stream of one list or watch, fed by the test. */
export class FakeResponses<Request, Answer> implements AsyncIterable<Answer> {
  readonly request: Request;
  /** The number of responses that the caller has consumed. */
  taken = 0;
  isCancelled = false;
  /** Read by index, because `shift` takes linear time on a large array. */
  readonly #sent: Answer[] = [];
  #end: (() => void) | undefined;
  #wake: () => void = () => undefined;

  constructor(request: Request, signal: AbortSignal | undefined) {
    this.request = request;
    signal?.addEventListener('abort', () => {
      this.isCancelled = true;
      this.fail(new QuorateError('CANCELLED'));
    });
  }

  send(...answers: readonly Answer[]): void {
    this.#sent.push(...answers);
    this.#wake();
  }

  end(): void {
    this.#end ??= () => undefined;
    this.#wake();
  }

  fail(error: QuorateError): void {
    this.#end ??= () => {
      throw error;
    };
    this.#wake();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Answer> {
    try {
      for (;;) {
        const next = this.isCancelled ? undefined : this.#sent[this.taken];
        if (next !== undefined) {
          this.taken++;
          yield next;
        } else if (this.#end !== undefined) return this.#end();
        else {
          await new Promise<void>((resolve) => {
            this.#wake = resolve;
          });
        }
      }
    } finally {
      this.isCancelled = true;
    }
  }
}

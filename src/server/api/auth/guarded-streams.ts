import { ChurnMap } from '../../../base/churn-map.ts';
import type { Proof } from '../../../model/proof.ts';
import type { StreamContext } from '../request/engine.ts';

type Responses<Response> = Iterable<Response> | AsyncIterable<Response>;

/** A server stream and its access check. */
interface GuardedCall<Response> {
  readonly proof: Proof | undefined;
  /** Throws if the caller could no longer open this stream. */
  readonly authorize: () => void;
  readonly start: (context: StreamContext) => Responses<Response>;
  /** Undoes a response that the caller will not receive. */
  readonly discard: (response: Response) => Promise<unknown> | undefined;
}

/**
 * Ends a server stream once its caller could no longer open it. Access is checked before every
 * response, and by {@link recheck} for streams that are waiting.
 */
export class GuardedStreams {
  /** The check of each open stream, and the certificate that the stream depends on. */
  readonly #open = new ChurnMap<() => void, Proof | undefined>();

  run<Response>(call: GuardedCall<Response>, context: StreamContext): AsyncIterable<Response> {
    const cancels: (() => void)[] = [];
    let denial: unknown;
    const check = (): void => {
      try {
        if (denial === undefined) call.authorize();
      } catch (error: unknown) {
        denial = error;
        for (const cancel of cancels) cancel();
      }
    };
    const onCancel = (cancel: () => void): void => {
      context.onCancel?.(cancel);
      if (denial === undefined) cancels.push(cancel);
      else cancel();
    };
    // Starting outside the generator keeps the handler's argument errors synchronous.
    const responses = call.start({ ...context, onCancel });
    return this.#forward(call, responses, check, () => denial);
  }

  async *#forward<Response>(
    call: GuardedCall<Response>,
    responses: Responses<Response>,
    check: () => void,
    denial: () => unknown,
  ): AsyncIterable<Response> {
    this.#open.set(check, call.proof);
    try {
      for await (const response of responses) {
        check();
        if (denial() !== undefined) {
          await call.discard(response);
          break;
        }
        yield response;
      }
    } catch (error: unknown) {
      throw denial() ?? error;
    } finally {
      this.#open.delete(check);
    }
    // A cancelled handler may end normally, which would look like a complete result.
    if (denial() !== undefined) throw denial();
  }

  /** Checks the selected streams, and cancels those that have lost access. */
  recheck(isAffected: (proof: Proof | undefined) => boolean): void {
    for (const [check, proof] of [...this.#open.current]) if (isAffected(proof)) check();
  }
}

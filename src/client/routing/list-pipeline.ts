/**
 * Reads the first pages of lists over one Pipeline stream, which costs far less than a stream for each list.
 *
 * Lists do not share the pipeline of gets and writes. They can be large or slow, and would delay the renewal
 * of a lock. Like a stream, a call here has no deadline, and its caller retries it.
 */
import { type ListPage, ListRequest } from '../../../generated/quorate/v1/key_value.ts';
import { ChurnMap } from '../../base/churn-map.ts';
import { timeoutMsMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { untilAborted } from '../../runtime/cancelled.ts';
import type { Clock } from '../../runtime/clock.ts';
import { PipelineMessageWriter } from '../../wire/codecs/pipeline-call-codec.ts';
import { PipelineResponseReader } from '../../wire/codecs/pipeline-response-codec.ts';
import type { PipelineStream } from '../transport/pipeline-stream.ts';
import type { Connection } from './call-attempt.ts';

/** Further lists use streams. Large pages arrive faster on a pipeline, and a burst of them would delay the renewal of a lock. */
export const pagesMax = 32;
/** Far above any valid request. A larger one could fail the whole stream. */
const encodedBytesMax = 64 * 1024;

export class ListPipeline {
  readonly #clock: Clock;
  readonly #connection: Pick<Connection, 'openPipeline'>;
  readonly #writer = new PipelineMessageWriter();
  readonly #open = new ChurnMap<number, PromiseWithResolvers<ListPage | undefined>>();
  #stream: PipelineStream | undefined;
  #lastId = 0;
  /** The open calls that have not been aborted. */
  #awaited = 0;
  #isSupported = true;

  constructor(clock: Clock, connection: Pick<Connection, 'openPipeline'>) {
    this.#clock = clock;
    this.#connection = connection;
  }

  /** @returns `undefined` if the list needs a stream, as with a node of an earlier release. @throws QuorateError */
  read(request: ListRequest, signal: AbortSignal): Promise<ListPage | undefined> {
    if (!this.#isSupported || this.#open.size >= pagesMax) return Promise.resolve(undefined);
    const encoded = ListRequest.encode(request).finish();
    if (encoded.length > encodedBytesMax) return Promise.resolve(undefined);
    const call = Promise.withResolvers<ListPage | undefined>();
    // One message carries the lists of an event loop iteration.
    if (this.#writer.bytes === 0) this.#clock.schedule(0, () => this.#flush());
    this.#lastId = (this.#lastId + 1) >>> 0;
    this.#writer.add(this.#lastId, { kind: 'list', encoded }, timeoutMsMax);
    this.#open.set(this.#lastId, call);
    this.#awaited++;
    return untilAborted(call.promise, signal).finally(() => {
      // Only the end of the stream stops the scans of aborted lists.
      if (--this.#awaited === 0 && this.#open.size > 0) this.close();
    });
  }

  /** Ends the stream, and fails its calls. The next call opens a new one. */
  close(
    error = new QuorateError('CONNECTION_FAILED', { reason: 'the node ended the stream' }),
  ): void {
    this.#stream?.cancel();
    this.#stream = undefined;
    this.#writer.finish();
    for (const { reject } of this.#open.values()) reject(error);
    this.#open.clear();
  }

  #flush(): void {
    if (this.#writer.bytes === 0) return;
    if (this.#stream === undefined) {
      const stream = this.#connection.openPipeline({
        onMessage: (message) => this.#onMessage(message),
        onDrain: () => undefined,
        onEnd: (error) => this.#stream === stream && this.close(error),
      });
      this.#stream = stream;
    }
    this.#stream.write(this.#writer.finish());
  }

  #onMessage(message: Buffer): void {
    const reader = new PipelineResponseReader(message);
    try {
      while (reader.next()) {
        const call = this.#open.get(reader.id);
        if (reader.kind !== 'error') call?.resolve(reader.page());
        else this.#onError(reader.error(false), call);
        this.#open.delete(reader.id);
      }
    } catch (error: unknown) {
      this.close(QuorateError.from(error));
    }
  }

  #onError(
    error: QuorateError,
    call: PromiseWithResolvers<ListPage | undefined> | undefined,
  ): void {
    // A node takes a call of an unknown kind for one without a request.
    if (error.code !== 'INVALID_ARGUMENT' || error.details['field'] !== 'request')
      return call?.reject(error);
    this.#isSupported = false;
    call?.resolve(undefined);
  }
}

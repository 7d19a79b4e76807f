import type { ServerHttp2Stream } from 'node:http2';
import { requestBytesInFlightMax } from '../../../base/limits.ts';

/**
 * Requests of which a part has arrived, over every protocol, within one budget: otherwise those who send
 * all but the end would take the memory that the data needs. If there are too many, the one that has been
 * on its way for the longest is given up: who sends at a usual pace is done long before.
 */
export interface Upload {
  /** How much of it is here. */
  bytes: number;
  readonly giveUp: () => void;
}

export class RequestQuota {
  /** The first has been on its way for the longest. */
  readonly #uploads = new Set<Upload>();
  #bytes = 0;

  /** More of a request has arrived. */
  add(upload: Upload, bytes: number): void {
    this.#uploads.add(upload);
    upload.bytes += bytes;
    this.#bytes += bytes;
    if (this.#bytes <= requestBytesInFlightMax) return;
    const [oldest = upload] = this.#uploads;
    this.close(oldest);
    oldest.giveUp();
  }

  /** All of it is here, or nobody waits for the rest. */
  close(upload: Upload): void {
    this.#bytes -= upload.bytes;
    upload.bytes = 0;
    this.#uploads.delete(upload);
  }

  /**
   * Counts what has arrived of the messages of a gRPC call.
   *
   * @param isStreamed whether each message is served at once; a single one waits for the end of the request.
   */
  watch(stream: ServerHttp2Stream, isStreamed: boolean, giveUp: () => void): void {
    let upload: Upload | undefined;
    stream.on('data', (chunk: Buffer) => {
      // The library pauses a stream as soon as it has a whole message.
      if (!isStreamed || !stream.isPaused()) {
        if (upload === undefined) {
          const own = { bytes: 0, giveUp };
          for (const event of ['end', 'close']) stream.once(event, () => this.close(own));
          upload = own;
        }
        this.add(upload, chunk.length);
      } else if (upload !== undefined) this.close(upload);
    });
  }
}

import { encodeText } from '../../../src/base/bytes.ts';
import { rangeOfPrefix } from '../../../src/model/key-range.ts';
import type { WatchEvents } from '../../../src/model/range-request.ts';
import type { Engine } from '../../../src/server/node/engine.ts';
import { textOf } from '../simulated-cluster.ts';

/** Keeps a copy of a prefix by resuming a watch from its last position, and disconnects once current. */
export class ReturningWatcher {
  readonly values = new Map<string, string>();
  restarts = 0;
  readonly #prefix: string;
  #position: Uint8Array | undefined;

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  async catchUp({ parts: { watches } }: Engine): Promise<void> {
    const range = rangeOfPrefix(encodeText(this.#prefix));
    for await (const event of watches.watch({
      range,
      includesCurrent: true,
      position: this.#position,
    })) {
      this.#apply(event);
      if (event.isCurrent) return;
    }
  }

  #apply({ changes, position, isRestart }: WatchEvents): void {
    if (isRestart) {
      this.restarts++;
      this.values.clear();
    }
    for (const { key, record } of changes) {
      const name = Buffer.from(key).toString();
      if (record?.value === undefined) this.values.delete(name);
      else this.values.set(name, textOf(record.value));
    }
    this.#position = position;
  }
}

import type { Execution } from '../../base/execution.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { CallOptions } from '../../client/keys/key-view.ts';
import { QuorateClient } from '../../client/quorate-client.ts';
import type { NodeClient } from '../../client/transport/node-client.ts';
import type { KeySpelling } from '../../model/key-bytes.ts';
import { nodesScheme } from '../../model/target.ts';

/** Deletes batches of keys over a Pipeline stream, which costs far less CPU than a call per key. */
export class PipelinedDeletes {
  /** The number of acknowledged deletes. */
  count = 0;
  readonly #options: CallOptions;
  readonly #execution: Execution;
  #connection: { readonly coordinator: NodeClient; readonly client: QuorateClient } | undefined;

  constructor(options: CallOptions, execution: Execution) {
    this.#execution = execution;
    this.#options = options;
  }

  /** @throws QuorateError once every delete has ended, preferring one that may have been applied. */
  async deleteAll(keys: readonly KeySpelling[], coordinator: NodeClient): Promise<void> {
    const client = await this.#connect(coordinator);
    const results = await Promise.allSettled(
      keys.map((key) => this.#execution.run(() => client.delete(key, this.#options))),
    );
    const errors = results.flatMap((result) =>
      result.status === 'rejected' ? [QuorateError.from(result.reason)] : [],
    );
    this.count += keys.length - errors.length;
    if (errors.length > 0) throw errors.find((error) => error.mayHaveApplied) ?? errors[0];
  }

  async close(): Promise<void> {
    await this.#connection?.client.close();
  }

  /** The client is pinned to the session's coordinator, so the session still decides on failover. */
  async #connect(coordinator: NodeClient): Promise<QuorateClient> {
    if (this.#connection?.coordinator === coordinator) return this.#connection.client;
    await this.close();
    const { target, credentials } = coordinator;
    const options = { ...credentials, coordinator: target };
    const client = await QuorateClient.connect(nodesScheme + target, options);
    this.#connection = { coordinator, client };
    return client;
  }
}

/** Lists, TTL extensions and transactions through the Node.js clients, as the Go generator makes them. */
import { once } from 'node:events';
import type { Etcd3 } from 'etcd3';
import type { QuorateClient } from '../../src/client/index.ts';
import { ttlSeconds } from '../support/stores/store.ts';

/** The calls other than gets and puts. A boolean result says whether the call was applied. */
export interface NodeOperations {
  list(prefix: string): Promise<readonly unknown[]>;
  /** @param keyNumber selects the key's lease in etcd. */
  expire(key: string, keyNumber: number): Promise<boolean>;
  /** Writes all keys on condition that each is present, or that each is absent. */
  transact(keys: readonly string[], value: string, isPresent: boolean): Promise<boolean>;
}

export function quorateOperations(client: QuorateClient): NodeOperations {
  return {
    list: (prefix) => Array.fromAsync(client.list({ prefix }), ({ value }) => value),
    expire: (key) => client.expire(key, ttlSeconds * 1_000),
    async transact(keys, put, isPresent) {
      const condition = isPresent ? ({ ifPresent: true } as const) : ({ ifAbsent: true } as const);
      return (await client.transact(keys.map((key) => ({ key, put, ...condition })))).applied;
    },
  };
}

export function etcdOperations(client: Etcd3): NodeOperations {
  return {
    list: async (prefix) => Object.values(await client.getAll().prefix(prefix).strings()),
    async expire(_key, keyNumber) {
      const stream = await client.leaseClient.leaseKeepAlive();
      stream.write({ ID: keyNumber + 1 });
      stream.end();
      const [{ TTL }] = await once(stream as unknown as EventTarget, 'data');
      return Number(TTL) > 0;
    },
    async transact(texts, text, isPresent) {
      const [keys, value] = [texts.map((key) => Buffer.from(key)), Buffer.from(text)];
      const result = isPresent ? 'Greater' : 'Equal';
      const { succeeded } = await client.kv.txn({
        compare: keys.map((key) => ({ key, target: 'Version', result, version: 0 })),
        success: keys.map((key) => ({ request_put: { key, value } })),
      });
      return succeeded;
    },
  };
}

import { QuorateError } from '../../../src/base/quorate-error.ts';
import type { RunScope } from '../run-scope.ts';
import { startEtcd } from '../servers/etcd-cluster.ts';
import { value } from '../values.ts';
import { connectNodes } from './connect-nodes.ts';
import { etcdMethods as methods } from './etcd-methods.ts';
import { nodeIndexes, type Store, type StoreOptions, ttlSeconds } from './store.ts';

const absentRevision = '0';

/** Starts three etcd nodes. @returns the reason if etcd is not installed or fails to start. */
export async function startEtcdStore(
  scope: RunScope,
  { timeoutMs, proxy }: StoreOptions,
): Promise<Store | string> {
  const etcd = await startEtcd(scope.clock, scope.folder, nodeIndexes.length, { proxy });
  if (typeof etcd === 'string') return etcd;
  scope.defer(() => etcd.stop());
  const call = connectNodes(scope, etcd.addresses, timeoutMs);
  const primary = etcd.addresses.indexOf(etcd.leader);
  const get = (node: number, key: string) => call(node, methods.range, { key: Buffer.from(key) });
  const grantLease = async (node: number) =>
    (await call(node, methods.grantLease, { TTL: ttlSeconds })).ID;
  const writeIf = async (node: number, key: string, revision: string, lease = '0') => {
    const request = transactionOf(key, revision, value, lease);
    const { succeeded, header } = await call(node, methods.transaction, request);
    if (!succeeded) throw new QuorateError('INTERNAL', {}, `etcd did not write ${key}`);
    return header.revision;
  };
  return {
    name: `etcd ${etcd.version}`,
    primary,
    primaryPid: etcd.pids()[primary],
    keyOfPrimary: async (prefix) => prefix,
    get,
    async put(node, key) {
      const request = { key: Buffer.from(key), value: Buffer.from(value) };
      return (await call(node, methods.put, request)).header.revision;
    },
    create: async (node, key) => writeIf(node, key, absentRevision, await grantLease(node)),
    compareAndSet: writeIf,
    async increment(node, key) {
      let [current] = (await get(node, key)).kvs;
      for (;;) {
        const count = String(Number(current?.value ?? 0) + 1);
        const request = transactionOf(key, current?.mod_revision ?? absentRevision, count);
        const { succeeded, responses } = await call(node, methods.transaction, request);
        if (succeeded) return;
        current = responses[0]?.response_range.kvs[0];
      }
    },
    async locker(name) {
      // As in an etcd session, one lease serves all acquisitions of a caller.
      const request = { name: Buffer.from(name), lease: await grantLease(primary) };
      let key: Buffer | undefined;
      return {
        async acquire(node) {
          ({ key } = await call(node, methods.lock, request));
        },
        async release(node) {
          await call(node, methods.unlock, { name: key });
        },
      };
    },
  };
}

/** Writes the key if it has the revision. Otherwise reads it, which saves a call before a retry. */
function transactionOf(textKey: string, revision: string, text: string, lease = '0'): object {
  const key = Buffer.from(textKey);
  return {
    compare: [{ key, target: 'Mod', mod_revision: revision }],
    success: [{ request_put: { key, value: Buffer.from(text), lease } }],
    failure: [{ request_range: { key } }],
  };
}

import {
  GetRequest,
  IncrementRequest,
  KeyValueServiceService as keyValue,
  PutRequest,
} from '../../../generated/quorate/v1/key_value.ts';
import {
  AcquireRequest,
  type AcquireResponse,
  LockServiceService as locks,
} from '../../../generated/quorate/v1/lock.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { say } from '../../../src/cli/framework/terminal.ts';
import { drawId } from '../../../src/runtime/random.ts';
import { durationToMs, durationToWire } from '../../../src/wire/version-proto.ts';
import type { RunScope } from '../run-scope.ts';
import { startCluster } from '../servers/cluster.ts';
import { value } from '../values.ts';
import { type Call, connectNodes } from './connect-nodes.ts';
import { type Locker, nodeIndexes, type Store, type StoreOptions, ttlSeconds } from './store.ts';

const keySearchesMax = 1_000;
/** As in the Go and Python examples. */
const firstTtl = durationToWire(5_000);

/** Starts three nodes on disk, and calls them at the default consistency level. */
export async function startQuorateStore(
  scope: RunScope,
  { timeoutMs, proxy }: StoreOptions,
): Promise<Store> {
  const cluster = await startCluster(scope, {
    nodes: nodeIndexes.length,
    proxy,
    // The failover benchmark kills a node on purpose.
    onCrash: (node, reason) => reason === 'signal SIGKILL' || say(`bench: ${node}: ${reason}`),
  });
  const call = connectNodes(scope, cluster.addresses, timeoutMs);
  const get = (node: number, key: string, explain = false) =>
    call(node, keyValue.get, GetRequest.create({ ...textKey(key), explain }));
  const put = async (node: number, key: string, fields: Partial<PutRequest> = {}) => {
    const valueForm = { $case: 'value', value } as const;
    const request = { ...PutRequest.create({ ...textKey(key), valueForm }), ...fields };
    const { applied, version } = await call(node, keyValue.put, request);
    if (!applied) throw new QuorateError('INTERNAL', {}, `Quorate did not write ${key}`);
    return version;
  };
  return {
    name: 'Quorate',
    primary: 0,
    primaryPid: cluster.nodes[0]?.pid,
    async keyOfPrimary(prefix) {
      for (let suffix = 0; suffix < keySearchesMax; suffix++) {
        const { explanation } = await get(0, prefix + suffix, true);
        if (explanation?.replicas[0]?.node === cluster.nodes[0]?.name) return prefix + suffix;
      }
      throw new QuorateError('INTERNAL', {}, 'no key has the first node as its first replica');
    },
    get,
    put,
    create: (node, key) =>
      put(node, key, {
        condition: { $case: 'ifAbsent', value: true },
        ttl: { seconds: BigInt(ttlSeconds), nanos: 0 },
      }),
    compareAndSet: (node, key, version) =>
      put(node, key, { condition: { $case: 'ifVersion', value: version } }),
    increment: (node, key) => call(node, keyValue.increment, IncrementRequest.create(textKey(key))),
    locker: async (name) => createLocker(call, scope, name),
  };
}

function createLocker(call: Call, { clock, random }: RunScope, name: string): Locker {
  let waiterId = drawId(random);
  let grant: AcquireResponse | undefined;
  let validUntilMs = 0;
  return {
    async acquire(node) {
      if (grant === undefined) {
        const sentMs = clock.monotonicMs();
        const request = AcquireRequest.create({ name, waiterId, firstTtl });
        grant = await call(node, locks.acquire, request);
        validUntilMs = sentMs + (durationToMs(grant.validFor) ?? 0);
      }
      if (clock.monotonicMs() < validUntilMs) return;
      if ((await call(node, locks.renew, { lease: grant.lease })).held) return;
      grant = undefined;
      throw new QuorateError('INTERNAL', {}, `the lease on ${name} expired before its renewal`);
    },
    async release(node) {
      await call(node, locks.release, { lease: grant?.lease ?? '' });
      grant = undefined;
      waiterId = drawId(random);
    },
  };
}

function textKey(key: string): Pick<GetRequest, 'keyForm'> {
  return { keyForm: { $case: 'textKey', value: key } };
}

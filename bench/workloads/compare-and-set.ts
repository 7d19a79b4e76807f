/** Compare-and-set loops for both stores. One operation lasts until its write is applied. */
import { type ChannelCredentials, Client } from '@grpc/grpc-js';
import type { ITxnResponse } from 'etcd3';
import type { QuorateClient } from '../../src/client/index.ts';
import { channelOptions } from '../../src/client/transport/channel.ts';
import type { RunScope } from '../support/run-scope.ts';
import { etcdMethods } from '../support/stores/etcd-methods.ts';
import { value } from '../support/values.ts';
import type { Contender } from './driver.ts';

type CompareAndSet = Contender['compareAndSet'];

/** Writes a key if it has the expected version. `undefined` expects an absent key. */
type WriteIf = (
  key: string,
  expected: string | undefined,
) => Promise<{ readonly isApplied: boolean; readonly version: string | undefined }>;

const timeoutMs = 2_000;

/** Expects the last version that any caller saw, and retries with the version of each conflict. */
export function retryUntilApplied(writeIf: WriteIf): CompareAndSet {
  const versions = new Map<string, string | undefined>();
  return async (key) => {
    for (;;) {
      const { isApplied, version } = await writeIf(key, versions.get(key));
      versions.set(key, version);
      if (isApplied) return;
    }
  };
}

export function quorateCompareAndSet(client: QuorateClient): CompareAndSet {
  return retryUntilApplied(async (key, ifVersion) => {
    const condition = ifVersion === undefined ? ({ ifAbsent: true } as const) : { ifVersion };
    const outcome = await client.put(key, value, condition);
    const { version } = outcome.applied ? outcome : outcome.current;
    return { isApplied: outcome.applied, version };
  });
}

/** Sends transactions to etcd's leader with plain grpc-js, without the overhead of etcd3. */
export function etcdCompareAndSet(
  { clock, defer }: RunScope,
  leader: string,
  credentials: ChannelCredentials,
): CompareAndSet {
  const txn = etcdMethods.transaction;
  const client = new Client(leader, credentials, channelOptions);
  defer(() => client.close());
  const valueBytes = Buffer.from(value);
  return retryUntilApplied(async (text, revision = '0') => {
    const key = Buffer.from(text);
    const request = {
      compare: [{ key, target: 'Mod', mod_revision: revision }],
      success: [{ request_put: { key, value: valueBytes } }],
      failure: [{ request_range: { key } }],
    };
    const { succeeded, header, responses } = await new Promise<ITxnResponse>((resolve, reject) => {
      client.makeUnaryRequest(
        txn.path,
        txn.requestSerialize,
        txn.responseDeserialize,
        request,
        { deadline: clock.realtimeMs() + timeoutMs },
        (error, response) => (error ? reject(error) : resolve(response as ITxnResponse)),
      );
    });
    if (succeeded) return { isApplied: true, version: header.revision };
    return { isApplied: false, version: responses[0]?.response_range.kvs?.[0]?.mod_revision };
  });
}

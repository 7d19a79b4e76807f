/** Conditional writes against real nodes through the generated gRPC client. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { credentials, Metadata, type ServiceError } from '@grpc/grpc-js';
import {
  DeleteRequest,
  type DeleteResponse,
  IncrementRequest,
  type IncrementResponse,
  KeyValueServiceClient,
  type PipelineAnswer,
  PutRequest,
  type PutResponse,
} from '../../../generated/quorate/v1/key_value.ts';
import type { QuorateError } from '../../../src/base/quorate-error.ts';
import { errorFromWire, statusDetailsKey } from '../../../src/wire/error-status.ts';
import { type ProcessCluster, startCluster } from '../../support/processes.ts';

const keyOf = (value: string) => ({ $case: 'textKey', value }) as const;
const textOf = (value: string) => ({ $case: 'value', value }) as const;

/** Allows for heavy contention on one key on a busy machine. */
const retryForMs = 20_000;

const none = new Uint8Array();
const put = (key: string, value: string, part: Partial<PutRequest>): PutRequest => ({
  ...PutRequest.decode(none),
  keyForm: keyOf(key),
  valueForm: textOf(value),
  ...part,
});
const increment = (key: string, part: Partial<IncrementRequest> = {}): IncrementRequest => ({
  ...IncrementRequest.decode(none),
  keyForm: keyOf(key),
  ...part,
});

type Callback<Response> = (error: ServiceError | null, response: Response) => void;

/** Resolves with the response, or rejects with the error decoded from the status details. */
function answered<Response>(start: (callback: Callback<Response>) => unknown): Promise<Response> {
  return new Promise((resolve, reject) => {
    start((error, response) => {
      if (error === null) return resolve(response);
      const [details] = error.metadata.get(statusDetailsKey);
      reject(errorFromWire(error.code, error.details, details as Buffer, true));
    });
  });
}

describe('a conditional write', () => {
  let cluster: ProcessCluster;
  let clients: readonly KeyValueServiceClient[];
  const client = (at: number) => {
    const found = clients[at % clients.length];
    assert.ok(found !== undefined);
    return found;
  };
  const putIf = (at: number, request: PutRequest) =>
    answered<PutResponse>((callback) => client(at).put(request, callback));
  const add = (at: number, request: IncrementRequest) =>
    answered<IncrementResponse>((callback) => {
      const deadline = Date.now() + retryForMs;
      return client(at).increment(request, new Metadata(), { deadline }, callback);
    });

  before(async () => {
    cluster = await startCluster({ isDurable: true });
    clients = cluster.names.map(
      (name) => new KeyValueServiceClient(cluster.address(name), credentials.createInsecure()),
    );
  });

  after(async () => {
    for (const one of clients) one.close();
    await cluster.stop();
  });

  it('creates, replaces or deletes if its condition holds, and otherwise returns the current value', async () => {
    const ifAbsent = { condition: { $case: 'ifAbsent', value: true } } as const;
    const created = await putIf(0, put('a', 'one', ifAbsent));
    assert.equal(created.applied, true);
    const again = await putIf(1, put('a', 'two', ifAbsent));
    assert.deepEqual([again.applied, again.version], [false, '']);
    assert.deepEqual(again.current?.valueForm, textOf('one'));
    assert.equal(again.current?.version, created.version);
    const ifVersion = (value: string) => ({ condition: { $case: 'ifVersion', value } }) as const;
    const replaced = await putIf(2, put('a', 'two', ifVersion(created.version)));
    assert.ok(replaced.applied && replaced.version > created.version);
    const remove = (at: number, version: string) =>
      answered<DeleteResponse>((callback) =>
        client(at).delete(
          { ...DeleteRequest.decode(none), keyForm: keyOf('a'), ...ifVersion(version) },
          callback,
        ),
      );
    assert.equal((await remove(3, created.version)).applied, false);
    assert.equal((await remove(3, replaced.version)).applied, true);
    assert.equal((await putIf(0, put('a', 'x', {}))).applied, true);
  });

  it('sums concurrent increments through all nodes', async () => {
    const sums = await Promise.all(
      Array.from({ length: 60 }, (_, index) => add(index, increment('hits'))),
    );
    const wanted = Array.from({ length: 60 }, (_, index) => BigInt(index + 1));
    const got = sums.map(({ value }) => value ?? 0n);
    assert.deepEqual(
      got.sort((left, right) => Number(left - right)),
      wanted,
    );
  });

  it('works in a pipeline', async () => {
    const stream = client(1).pipeline();
    const answers = new Map<number, PipelineAnswer['answer']>();
    const done = new Promise<void>((resolve, reject) => {
      stream.on('error', reject);
      stream.on('data', (response: { answers: PipelineAnswer[] }) => {
        for (const { id, answer } of response.answers) answers.set(id, answer);
      });
      stream.on('end', resolve);
    });
    const value = increment('piped', { by: 5n });
    const request = { $case: 'increment', value } as const;
    stream.write({ calls: [1, 2].map((id) => ({ id, timeoutMs: 0, request })) });
    stream.end();
    await done;
    const sums = [1, 2].map((id) => {
      const answer = answers.get(id);
      return answer?.$case === 'increment' ? answer.value.value : undefined;
    });
    assert.deepEqual(sums.sort(), [10n, 5n]);
  });

  it('rejects options that would break its guarantee, naming the field', async () => {
    const refusals: readonly (readonly [Promise<unknown>, QuorateError['code'], string])[] = [
      [add(0, increment('b', { consistency: 1 })), 'INVALID_CONSISTENCY', 'consistency'],
      [
        putIf(0, put('b', 'x', { condition: { $case: 'ifVersion', value: 'new' } })),
        'INVALID_ARGUMENT',
        'if_version',
      ],
      [putIf(0, put('b', 'x', { requestId: 'r' })), 'INVALID_ARGUMENT', 'request_id'],
    ];
    for (const [refused, code, field] of refusals) {
      await assert.rejects(refused, (error: QuorateError) => {
        assert.deepEqual([error.code, error.details['field']], [code, field]);
        return !error.mayHaveApplied;
      });
    }
    await putIf(0, put('b', 'seven', {}));
    await assert.rejects(add(0, increment('b')), { code: 'NOT_A_NUMBER' });
  });
});

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { Value as JsonValue } from '../../../../generated/google/protobuf/struct.ts';
import {
  GetResponse,
  type KeyValue,
  ListResponse,
  PutRequest,
  PutResponse,
  WatchResponse,
} from '../../../../generated/quorate/v1/key_value.ts';
import { mapNumbers, needsExponent } from '../../../../src/base/exact-json.ts';
import { valueBytesMax } from '../../../../src/base/limits.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { anyKind } from '../../../../src/client/keys/codec.ts';
import { PackedRecord } from '../../../../src/model/packed-records.ts';
import type { ReadResult } from '../../../../src/model/request.ts';
import { expiringValue, type Value } from '../../../../src/model/versioned-value.ts';
import { encodeRequest, outgoingRequest } from '../../../../src/wire/codecs/outgoing-request.ts';
import {
  PipelineCallReader,
  PipelineMessageWriter,
} from '../../../../src/wire/codecs/pipeline-call-codec.ts';
import {
  encodeResponses,
  PipelineResponseReader,
} from '../../../../src/wire/codecs/pipeline-response-codec.ts';
import {
  decodeRequest,
  decodeWithGeneratedCode,
} from '../../../../src/wire/codecs/request-codec.ts';
import { readResultToWire } from '../../../../src/wire/codecs/result-codec.ts';
import { keyToWire } from '../../../../src/wire/key-proto.ts';
import { methods } from '../../../../src/wire/schema/methods.ts';
import { outgoingValue, valueFromWire } from '../../../../src/wire/value-proto.ts';
import { fc } from '../../../support/fast-check.ts';
import { arbitraryKey, arbitraryRecord } from '../../model/samples.ts';
import { catalog, corruption, jsonTree, protobufOf, textOf } from './json-samples.ts';

function outcome(act: () => unknown): unknown {
  try {
    return act();
  } catch (error: unknown) {
    const { code, message, details } = QuorateError.from(error);
    return { code, message, details };
  }
}

const bytesOf = (writer: BinaryWriter) => Buffer.from(writer.finish());
const jsonValue = (text: string): Value => ({ kind: 'json', bytes: Buffer.from(text) });

describe('a JSON put', () => {
  const put = (fields: Partial<PutRequest>) =>
    PutRequest.encode(PutRequest.create(fields)).finish();
  const keyField = put({ keyForm: { $case: 'textKey', value: 'key' } });
  const otherFields = fc.shuffledSubarray(
    [
      put({ ttl: { seconds: 5n, nanos: 0 } }),
      put({ ttl: { seconds: 0n, nanos: 7_000_000 } }),
      put({ expireTime: { seconds: 4_000_000_000n, nanos: 0 } }),
      put({ condition: { $case: 'ifAbsent', value: true } }),
      put({ condition: { $case: 'ifVersion', value: '0000000000000001-a' }, requestId: 'r' }),
      put({ consistency: 1 }),
      put({ valueForm: { $case: 'value', value: 'text' } }),
      put({ valueForm: { $case: 'json', value: { merged: true } } }),
    ],
    { maxLength: 3 },
  );

  it('decodes or fails as with the generated code, even if it is corrupted', async () => {
    const corrupting = fc.option(corruption, { freq: 2 });
    const property = fc.property(
      jsonTree,
      otherFields,
      fc.nat(3),
      corrupting,
      (tree, others, place, corrupt) => {
        const json = new BinaryWriter().uint32(50).bytes(protobufOf(tree)).finish();
        const whole = Buffer.concat([
          keyField,
          ...others.slice(0, place),
          json,
          ...others.slice(place),
        ]);
        const body = corrupt?.(whole) ?? whole;
        const comparable = (request: unknown) =>
          JSON.stringify(request, (_, part) =>
            typeof part === 'bigint'
              ? `${part}`
              : (part?.data ?? (part instanceof Uint8Array ? [...part] : part)),
          );
        assert.equal(
          comparable(outcome(() => decodeRequest('put', body))),
          comparable(outcome(() => decodeWithGeneratedCode('put', body))),
        );
      },
    );
    await fc.assert(property, { numRuns: 1_500 });
  });

  it('is stored or rejected through the client as it is by a node', async () => {
    const property = fc.property(jsonTree, (tree) => {
      const json: unknown = JSON.parse(textOf(tree));
      const sent = () => {
        const value = outgoingValue({ kind: 'json', json });
        const body = encodeRequest(outgoingRequest('put', 'key', value, 'QUORUM', {}));
        const request = decodeRequest('put', body);
        return 'value' in request && request.value;
      };
      // The client gives these numbers an exponent.
      fc.pre(mapNumbers(json, (number) => (needsExponent(Number(number)) ? 0 : number)) === json);
      assert.deepEqual(
        outcome(sent),
        outcome(() => valueFromWire({ $case: 'json', value: json })),
      );
    });
    await fc.assert(property, { numRuns: 500 });
  });

  it('is encoded by the generated code if a custom codec returns other types', () => {
    for (const json of [
      [
        new (class {
          a = 1;
        })(),
      ],
      { a: undefined },
    ]) {
      const encoded = JsonValue.encode(JsonValue.wrap(json)).finish();
      assert.deepEqual(outgoingValue({ kind: 'json', json }), { field: 6, encoded });
    }
  });
});

describe('responses with JSON', () => {
  const position = Buffer.from('position');

  /** Compares each kind of response, and the client's view of it, with the generated codec. */
  function checkResponses(key: Uint8Array, result: ReadResult & { record: object }): void {
    const read = readResultToWire(result);
    const { explanation: _, ...fields } = read;
    const entry: KeyValue = { keyForm: keyToWire(key), ...fields };
    const entries = [PackedRecord.of({ key, record: result.record })];
    const changes = [{ key, ...result }];
    const events = { position, isCurrent: true };
    const failed = { isApplied: false, current: result } as const;
    const cases = [
      [methods.get, methods.get.responseSerialize(result), GetResponse, GetResponse.encode(read)],
      [
        methods.put,
        methods.put.responseSerialize(failed),
        PutResponse,
        PutResponse.encode({ ...PutResponse.create(), applied: false, current: read }),
      ],
      [
        methods.list,
        methods.list.responseSerialize({ entries: [...entries, ...entries], isKeysOnly: false }),
        ListResponse,
        ListResponse.encode({ entries: [entry, entry] }),
      ],
      [
        methods.watch,
        methods.watch.responseSerialize({ changes, ...events, isRestart: false }),
        WatchResponse,
        WatchResponse.encode({ changes: [entry], ...events, restart: false }),
      ],
    ] as const;
    for (const [method, message, generated, expected] of cases) {
      const wanted = bytesOf(expected);
      // A list has `value_is_json` directly after the value, instead of last.
      const isReordered = method === methods.list && read.valueIsJson;
      assert.ok(isReordered || message.equals(wanted), method.path);
      assert.deepEqual(method.responseDeserialize(message), generated.decode(wanted));
    }
  }

  it('match the generated codec, whatever text was stored', async () => {
    const gap = fc.constantFrom('', ' ');
    const property = fc.property(
      arbitraryKey,
      arbitraryRecord,
      jsonTree,
      gap,
      (key, sample, tree, space) => {
        const expireTimeMs = sample.value?.expireTimeMs;
        const value = expiringValue(jsonValue(textOf(tree, space)), expireTimeMs);
        checkResponses(key, { record: { ...sample, value }, expireTimeMs, explanation: undefined });
      },
    );
    await fc.assert(property, { numRuns: 500 });
  });

  it('carry text if the encoding of a value from an earlier release is too long', () => {
    const value = jsonValue(`[${'1,'.repeat(valueBytesMax / 2 - 2)}1]`);
    const record = { version: { clock: 1n, node: 'a' }, value };
    const result = { record, expireTimeMs: undefined, explanation: undefined };
    assert.equal(readResultToWire(result).valueIsJson, true);
    checkResponses(Uint8Array.of(97), result);
  });
});

// The generated codec takes several times as long, during which the node and the client serve no other call.
it("a node and a client's put convert an ordinary document without the generated codec", (context) => {
  const calls = [
    context.mock.method(JsonValue, 'encode'),
    context.mock.method(JsonValue, 'decode'),
  ];
  const json = catalog(100);
  const valueForm = { $case: 'json', value: json };
  const outgoing = outgoingValue(anyKind.encode(json));
  const put = outgoingRequest('put', 'key', outgoing, 'QUORUM', { ttlMs: 5 }, { requestId: 'r' });
  const writer = new PipelineMessageWriter();
  writer.add(1, put, 1_000);
  const request = new PipelineCallReader(writer.finish()).next()?.request();
  assert.ok(request && 'change' in request && 'value' in request.change);
  assert.deepEqual(decodeRequest('put', encodeRequest(put)), request);
  assert.equal(calls[1]?.mock.callCount(), 0);

  const key = Uint8Array.of(97);
  const record = { version: { clock: 1n, node: 'a' }, value: request.change.value };
  const result = { record, expireTimeMs: 5, explanation: undefined };
  const failed = { isApplied: false, current: result } as const;
  const reader = new PipelineResponseReader(
    encodeResponses([
      { id: 1, kind: 'get', result },
      { id: 2, kind: 'put', result: failed },
    ]),
  );
  const { get, delete: remove, list, watch } = methods;
  const part = { entries: [PackedRecord.of({ key, record })], isKeysOnly: false };
  const events = {
    changes: [{ key, ...result }],
    position: key,
    isCurrent: true,
    isRestart: false,
  };
  const received = [
    reader.next() ? reader.read() : undefined,
    reader.next() ? reader.written().current : undefined,
    get.responseDeserialize(get.responseSerialize(result)),
    remove.responseDeserialize(remove.responseSerialize(failed)).current,
    list.responseDeserialize(list.responseSerialize(part)).entries[0],
    watch.responseDeserialize(watch.responseSerialize(events)).changes[0],
  ];
  for (const response of received) assert.deepEqual(response?.valueForm, valueForm);
  assert.equal(calls[0]?.mock.callCount(), 0);
});

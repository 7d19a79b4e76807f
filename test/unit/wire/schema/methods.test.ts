/** Checks the method table against the descriptors, and the outcome of interrupted calls. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { describe, it } from 'node:test';
import { createFileRegistry, fromBinary } from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { dynamicMethods } from '../../../../src/client/transport/dynamic-call.ts';
import { fileDescriptorSet } from '../../../../src/wire/schema/descriptors.ts';
import { methods } from '../../../../src/wire/schema/methods.ts';
import { callInJson } from '../../../support/client/call-rpc.ts';

/** Deliberately duplicates the table, so that each new method is classified twice. */
const writes = [
  'Acquire',
  'ChangeRing',
  'Delete',
  'DropHints',
  'Expire',
  'ImportEntries',
  'Increment',
  'Pipeline',
  'Put',
  'Release',
  'Renew',
  'Transact',
];

/** The paths of all public methods in the descriptors. */
function publicPaths(): readonly string[] {
  const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, fileDescriptorSet()));
  return [...registry].flatMap((type) =>
    type.kind === 'service' && type.typeName.startsWith('quorate.v1.')
      ? type.methods.map(({ name }) => `/${type.typeName}/${name}`)
      : [],
  );
}

describe('the method table', () => {
  it('has every method of every public service, once', () => {
    const known = Object.values(methods).map(({ path }) => path);
    assert.deepEqual([...known].sort(), [...publicPaths()].sort());
  });

  it('marks the methods that write', () => {
    const marked = Object.values(methods).filter(({ isWrite }) => isWrite);
    assert.deepEqual(marked.map(({ path }) => path.replace(/.*\//, '')).sort(), writes);
  });

  it('refuses the removed field number_keys', () => {
    const decode = methods.listEntries.requestDeserialize;
    assert.equal(decode(Buffer.of(0x08, 0x05)).limit, 5);
    assert.throws(() => decode(Buffer.of(0x18, 0x01)), {
      code: 'INVALID_ARGUMENT',
      message: /number_keys/,
    });
  });

  it('retries no write outside LockService', () => {
    const retried = Object.values(methods).filter(
      ({ isWrite, retry }) => isWrite && retry !== 'none',
    );
    assert.deepEqual(retried, [methods.acquire, methods.renew, methods.release]);
  });
});

describe('a call that gets no response', () => {
  it('may have been applied if its method writes, and not otherwise', async () => {
    // Accepts each request, then drops the connection.
    const server = createServer();
    server.on('stream', (stream) => stream.session?.destroy());
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const target = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    try {
      for (const name of dynamicMethods()) {
        const isWrite = writes.includes(name.replace(/.*\//, ''));
        const call = async () => {
          for await (const answer of callInJson(name, {}, { target, timeoutMs: 5_000 })) {
            assert.fail(`${name} was answered: ${JSON.stringify(answer)}`);
          }
        };
        await assert.rejects(call, (error) => {
          assert.equal(QuorateError.from(error).mayHaveApplied, isWrite, name);
          return true;
        });
      }
    } finally {
      server.close();
    }
  });
});

import assert from 'node:assert/strict';
import { Duplex } from 'node:stream';
import { it } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { handleUnaryCall } from '@grpc/grpc-js';
import { addReflection } from '../../../../../src/server/api/grpc/reflection.ts';

type Handler = handleUnaryCall<unknown, unknown>;

it('reflection buffers only one response for a client that does not read', async () => {
  const versions: Record<string, Handler>[] = [];
  addReflection({ addService: (_service, handlers) => versions.push(handlers as never) });
  assert.equal(versions.length, 2);
  for (const { ServerReflectionInfo: handle } of versions) {
    const taken: (() => void)[] = [];
    const call = new Duplex({
      objectMode: true,
      read: () => undefined,
      write: (_answer, _encoding, onTaken) => taken.push(onTaken),
    });
    for (let question = 0; question < 10; question++) {
      call.push({ messageRequest: 'listServices', listServices: '' });
    }
    handle?.(call as never, () => undefined);
    await turn();
    assert.equal(call.writableLength, 1);
    taken[0]?.();
    await turn();
    assert.equal(taken.length, 2, 'the next question has its answer once that is read');
  }
});

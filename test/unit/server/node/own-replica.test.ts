import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { OwnReplica } from '../../../../src/server/node/own-replica.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../../src/server/protocol/replica-messages.ts';
import { settlePromises } from '../../../support/simulated-time.ts';
import { numberKey, textRecord, versionAt } from '../../model/samples.ts';

const store = (clock: number): ReplicaRequest => ({
  operation: 'store',
  key: numberKey(clock),
  record: textRecord(versionAt(clock)),
});
const query: ReplicaRequest = { operation: 'query-version', key: numberKey(1) };

describe('OwnReplica', () => {
  it('batches concurrent writes and routes each reply to its caller', async () => {
    const handled: (readonly ReplicaRequest[])[] = [];
    const replies: (readonly [number, ReplicaReply])[] = [];
    const own = new OwnReplica({
      status: { servesReads: true, takesWrites: true },
      handle: (requests, respond) => {
        handled.push(requests);
        for (const [index, request] of requests.entries()) {
          const version = 'record' in request ? request.record.version : undefined;
          respond(index, { outcome: 'ok', version, record: undefined, clockMs: 0 });
        }
      },
    });
    for (const clock of [1, 2]) {
      own.send(store(clock), 0, (reply) => replies.push([clock, reply]));
    }
    assert.deepEqual(handled, []);
    own.send(query, 0, (reply) => replies.push([0, reply]));
    assert.deepEqual(handled, [[query]]);
    await settlePromises();
    own.send(store(3), 0, (reply) => replies.push([3, reply]));
    await settlePromises();
    assert.deepEqual(handled, [[query], [store(1), store(2)], [store(3)]]);
    const versions = replies.map(([clock, reply]) => [
      clock,
      reply.outcome === 'ok' ? reply.version : reply,
    ]);
    assert.deepEqual(versions, [
      [0, undefined],
      [1, versionAt(1)],
      [2, versionAt(2)],
      [3, versionAt(3)],
    ]);
  });
});

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import type { CallAttempt } from '../../../../src/client/routing/call-attempt.ts';
import { PipelineSender } from '../../../../src/client/routing/pipeline-sender.ts';
import { UnarySender } from '../../../../src/client/routing/unary-sender.ts';
import type { KeyCallResult } from '../../../../src/client/transport/responses.ts';
import { outgoingRequest } from '../../../../src/wire/codecs/outgoing-request.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

describe('UnarySender', () => {
  it('ignores the response to an abandoned RPC of a call that has returned', async () => {
    const time = new SimulatedTime();
    const respond: ((result: KeyCallResult) => void)[] = [];
    const sender = new UnarySender({
      clock: new SimulatedHost(time),
      connection: {
        call: () => new Promise((resolve) => respond.push(resolve)),
        openPipeline: () => assert.fail(),
      },
      mayTransmit: () => true,
      onLatency: () => undefined,
      onResponses: () => undefined,
      onEnd: assert.fail,
    });
    const versions: string[] = [];
    const attempt: CallAttempt = {
      outgoing: outgoingRequest('delete', 'key', undefined, 'QUORUM', {}, { version: 'v' }),
      deadlineMs: 2_000,
      state: 'queued',
      id: 0,
      queuedAtMs: 0,
      admittedAtMs: 0,
      sentAtMs: 0,
      onResponse: (response) => versions.push(response.written().version),
      onFailure: ({ error }) => assert.fail(error),
      onFrozen: () => undefined,
    };
    sender.send(attempt);
    sender.forget(attempt);
    sender.send(attempt);
    for (const [index, version] of ['first', 'second'].entries()) {
      respond[index]?.({ version, writeTimeMs: 0, explanation: undefined });
      await time.advance(1);
    }
    assert.deepEqual([versions, sender.pending, sender.givenUp], [['second'], 0, 0]);
  });
});

describe('a transaction beside a pipeline', () => {
  it('leaves the pipeline open if the connection refuses its stream', async () => {
    const time = new SimulatedTime();
    const events: string[] = [];
    const refused = new QuorateError('CONNECTION_FAILED', { mayHaveApplied: false });
    const init = {
      clock: new SimulatedHost(time),
      connection: {
        call: () => Promise.reject(refused),
        openPipeline: () => ({ write: () => assert.fail(), cancel: () => events.push('cancel') }),
      },
      mayTransmit: () => true,
      onLatency: () => undefined,
      onResponses: () => undefined,
      onEnd: () => events.push('end'),
    };
    const sender = new PipelineSender(init, () => events.push('unary end'));
    const request = outgoingRequest('put', 'key', undefined, 'QUORUM', {});
    sender.send({
      outgoing: { ...request, transaction: Buffer.of(1) },
      deadlineMs: 2_000,
      state: 'queued',
      id: 0,
      queuedAtMs: 0,
      admittedAtMs: 0,
      sentAtMs: 0,
      onResponse: () => assert.fail(),
      onFailure: ({ fate }) => events.push(fate),
      onFrozen: () => undefined,
    });
    assert.equal(sender.pending, 1);
    await time.advance(1);
    assert.deepEqual([events, sender.pending], [['unary end', 'unsent'], 0]);
  });
});

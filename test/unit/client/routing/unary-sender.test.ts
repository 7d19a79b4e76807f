import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { CallAttempt } from '../../../../src/client/routing/call-attempt.ts';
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

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import type { WriteRecovery } from '../../../../src/client/routing/call.ts';
import type { Calls } from '../../../../src/client/routing/calls.ts';
import { withCreateFailover } from '../../../../src/client/routing/create-failover.ts';
import { OpenWork } from '../../../../src/runtime/open-work.ts';
import { outgoingRequest } from '../../../../src/wire/codecs/outgoing-request.ts';
import { SimulatedHost, SimulatedTime, settlePromises } from '../../../support/simulated-time.ts';

interface Copy {
  readonly recovery: WriteRecovery | undefined;
  readonly reject: (error: QuorateError) => void;
}

describe('a create that has failed over to a second node', () => {
  it('is uncertain if either copy is', async () => {
    const uncertain = new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true });
    const refused = QuorateError.overloaded({});
    for (const errors of [
      [uncertain, refused],
      [refused, uncertain],
    ]) {
      const copies: Copy[] = [];
      const make: Calls['make'] = (_put, _timeoutMs, _signal, _take, recovery) =>
        new Promise((_, reject) => copies.push({ recovery, reject }));
      const calls = { clock: new SimulatedHost(new SimulatedTime()), make } as unknown as Calls;
      const put = outgoingRequest('put', 'a', undefined, 'QUORUM', {}, { version: undefined });
      const created = withCreateFailover(calls, new OpenWork()).make(put, 2_000, undefined, String);
      const outcome = created.catch((error: unknown) => error);
      copies[0]?.recovery?.onStuck();
      assert.equal(copies.length, 2);
      for (const [index, error] of errors.entries()) {
        copies[index]?.reject(error);
        await settlePromises();
      }
      assert.equal(await outcome, uncertain);
    }
  });

  it('is sent even if the caller has aborted, because the first copy may still arrive', () => {
    const copies: { signal: AbortSignal | undefined; recovery: WriteRecovery | undefined }[] = [];
    const make: Calls['make'] = (_put, _timeoutMs, signal, _take, recovery) =>
      new Promise(() => copies.push({ signal, recovery }));
    const calls = { clock: new SimulatedHost(new SimulatedTime()), make } as unknown as Calls;
    const put = outgoingRequest('put', 'a', undefined, 'QUORUM', {}, { version: undefined });
    const controller = new AbortController();
    void withCreateFailover(calls, new OpenWork()).make(put, 2_000, controller.signal, String);
    controller.abort();
    copies[0]?.recovery?.onStuck();
    assert.deepEqual(
      copies.map(({ signal }) => signal),
      [controller.signal, undefined],
    );
  });
});

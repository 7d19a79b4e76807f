import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { Execution } from '../../../src/base/execution.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';

const refusal = QuorateError.overloaded({ inFlight: 3 }, 'too busy');
const fail = (error: unknown) => () => Promise.reject(error);

describe('an execution', () => {
  const writes: Record<string, readonly [write: () => unknown, mayHaveApplied: boolean]> = {
    'is applied': [() => true, true],
    'finds its condition unmet': [() => false, false],
    'is refused': [fail(refusal), false],
    'times out': [fail(new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true })), true],
    'fails without stating an outcome': [fail(new QuorateError('REPLICA_FAILURE')), true],
    'throws synchronously': [() => assert.fail('a bug'), true],
  };
  for (const [name, [write, mayHaveApplied]] of Object.entries(writes)) {
    it(`reports mayHaveApplied=${mayHaveApplied} after a write that ${name}`, async () => {
      const execution = new Execution();
      await execution.run(write, Boolean).catch(() => undefined);
      const { code, details, message } = execution.errorFor(refusal);
      assert.deepEqual(
        { code, details, message },
        { code: 'OVERLOADED', details: { inFlight: 3, mayHaveApplied }, message: 'too busy' },
      );
    });
  }

  it('states that a call was not applied if it fails before any write', () => {
    const { details } = new Execution().errorFor(new QuorateError('READ_TIMEOUT'));
    assert.deepEqual(details, { mayHaveApplied: false });
  });

  it('reports an unknown outcome while a write is open', () => {
    const execution = new Execution();
    void execution.run(() => new Promise(() => undefined));
    assert.equal(execution.errorFor(refusal).mayHaveApplied, true);
  });

  for (const isLastRefused of [true, false]) {
    it(`waits for a concurrent write that ${isLastRefused ? 'is refused' : 'succeeds'}`, async () => {
      const last = () => setImmediate().then(isLastRefused ? fail(refusal) : undefined);
      const call = Execution.of((execution) =>
        Promise.all([execution.run(fail(refusal)), execution.run(last)]),
      );
      await assert.rejects(call, { code: 'OVERLOADED', mayHaveApplied: !isLastRefused });
    });
  }

  it("passes on the errors of the caller's own code", async () => {
    const error = new RangeError('mine');
    const call = Execution.of((execution) => execution.run(() => true).then(fail(error)));
    await assert.rejects(call, (thrown) => thrown === error);
  });
});

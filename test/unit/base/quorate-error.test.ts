import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isQuorateErrorCode, QuorateError } from '../../../src/base/quorate-error.ts';

describe('QuorateError', () => {
  it('says that a write may have happened only if its details say so', () => {
    assert.equal(new QuorateError('WRITE_TIMEOUT').mayHaveApplied, false);
    assert.equal(
      new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: false }).mayHaveApplied,
      false,
    );
    assert.equal(new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true }).mayHaveApplied, true);
  });

  it('includes its details in the default message', () => {
    const { message } = new QuorateError('NOT_ENOUGH_REPLICAS', { required: 2, alive: 1 });
    assert.equal(message, 'Not enough replicas are reachable (required=2, alive=1)');
  });

  it('omits the stack trace for OVERLOADED only', () => {
    const error = QuorateError.overloaded({ inFlight: 9 });
    assert.deepEqual(
      [error.code, error.mayHaveApplied, error.retryable],
      ['OVERLOADED', false, true],
    );
    assert.match(error.message, /inFlight=9/);
    assert.doesNotMatch(error.stack ?? '', /\n +at /);
    assert.match(new QuorateError('INTERNAL').stack ?? '', /\n +at /);
  });

  it('passes a QuorateError through and wraps anything else as the cause', () => {
    const own = new QuorateError('CLOCK_SKEW');
    assert.equal(QuorateError.from(own), own);
    const cause = new TypeError('no such thing');
    const wrapped = QuorateError.from(cause);
    assert.equal(wrapped.code, 'INTERNAL');
    assert.equal(wrapped.cause, cause);
    assert.equal(QuorateError.from('words').details['reason'], 'words');
  });

  it('recognizes the errors of another copy of the library', async () => {
    const url = import.meta.resolve('../../../src/base/quorate-error.js');
    const other: { QuorateError: typeof QuorateError } = await import(`${url}?copy`);
    assert.notEqual(other.QuorateError, QuorateError);
    const error = new other.QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true });
    assert.ok(error instanceof QuorateError);
    assert.ok(new QuorateError('INTERNAL') instanceof other.QuorateError);
    assert.equal(QuorateError.from(error), error);
  });

  it('does not recognize lookalikes, or the base class as a subclass', () => {
    const error = new QuorateError('INTERNAL');
    const named = Object.assign(new Error(), { name: 'QuorateError' });
    const plain = { ...error, mayHaveApplied: false };
    const values: unknown[] = [undefined, null, 'text', named, plain, structuredClone(error)];
    for (const value of values) assert.equal(value instanceof QuorateError, false);
    class Special extends QuorateError {}
    assert.equal(error instanceof Special, false);
    assert.ok(new Special('INTERNAL') instanceof Special);
  });

  it('escapes control characters in its message, but not in its details', () => {
    const key = 'é\u001b\u009b\u202e';
    const { message, details } = new QuorateError('INVALID_KEY', { key });
    assert.equal(message, 'The key is not valid (key=é\\u001b\\u009b\\u202e)');
    assert.deepEqual(details, { key });
  });

  it('is retryable unless the same request can never succeed', () => {
    assert.equal(new QuorateError('NOT_ENOUGH_REPLICAS').retryable, true);
    assert.equal(new QuorateError('LEVEL_UNREACHABLE').retryable, false);
    assert.equal(new QuorateError('INVALID_KEY').retryable, false);
  });

  it('recognizes its codes but not inherited object properties', () => {
    assert.equal(isQuorateErrorCode('OVERLOADED'), true);
    for (const text of ['toString', '__proto__', 'overloaded', '']) {
      assert.equal(isQuorateErrorCode(text), false, text);
    }
  });
});

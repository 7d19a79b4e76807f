import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError, type QuorateErrorCode } from '../../../src/base/quorate-error.ts';
import { judge } from './probe.ts';

describe('the verdict of a limit probe', () => {
  const isFailed = (code: QuorateErrorCode, afterMs: number, mayRefuse: boolean): boolean =>
    judge({ attempts: 2, errors: [{ error: new QuorateError(code), afterMs }] }, mayRefuse)
      .isFailed;

  it('accepts success and a permitted refusal within 2 s', () => {
    assert.equal(judge({ attempts: 2, errors: [] }, false).isFailed, false);
    assert.equal(isFailed('OVERLOADED', 2_000, true), false);
  });

  it('rejects a late refusal, a refusal that is not permitted, and any other error', () => {
    assert.equal(isFailed('OVERLOADED', 2_001, true), true);
    assert.equal(isFailed('OVERLOADED', 1, false), true);
    assert.equal(isFailed('READ_TIMEOUT', 1, true), true);
  });
});

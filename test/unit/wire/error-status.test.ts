import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { BadRequest, RetryInfo } from '../../../generated/google/rpc/error_details.ts';
import { Status } from '../../../generated/google/rpc/status.ts';
import { QuorateError, type QuorateErrorCode } from '../../../src/base/quorate-error.ts';
import { errorFromWire, errorToWire } from '../../../src/wire/error-status.ts';
import { fc } from '../../support/fast-check.ts';

/** The documented gRPC status of each error code. */
const statuses = {
  NOT_ENOUGH_REPLICAS: 14,
  NODE_NOT_READY: 14,
  READ_TIMEOUT: 4,
  WRITE_TIMEOUT: 4,
  REPLICA_FAILURE: 14,
  RECORD_DAMAGED: 15,
  OVERLOADED: 8,
  CLOCK_SKEW: 9,
  LEVEL_UNREACHABLE: 9,
  INVALID_KEY: 3,
  INVALID_VALUE: 3,
  INVALID_TTL: 3,
  INVALID_CONSISTENCY: 3,
  INVALID_ARGUMENT: 3,
  DISK_FULL: 8,
  NOT_A_NUMBER: 9,
  UNAUTHENTICATED: 16,
  PERMISSION_DENIED: 7,
  CONNECTION_FAILED: 14,
  NO_COORDINATOR: 14,
  LOCK_LOST: 9,
  CANCELLED: 1,
  UNIMPLEMENTED: 12,
  CONFIGURATION: 9,
  INTERNAL: 13,
} as const satisfies Record<QuorateErrorCode, number>;

const codes = Object.keys(statuses) as QuorateErrorCode[];

function unpack(encoded: Uint8Array, type: string): Buffer | undefined {
  const { details } = Status.decode(encoded);
  return details.find(({ typeUrl }) => typeUrl === `type.googleapis.com/google.rpc.${type}`)?.value;
}

/** Extra details of an OVERLOADED error. */
const waitOf = (code: string) => (code === 'OVERLOADED' ? { retryDelayMs: 50 } : {});

describe('errors on the wire', () => {
  for (const code of codes) {
    it(`round-trip ${code} with its details and message`, () => {
      const details = { required: 2, received: 1, mayHaveApplied: true, replicas: 'a=up b=down' };
      const error = new QuorateError(code, details);
      const wire = errorToWire(error);
      assert.equal(wire.code, statuses[code]);
      const back = errorFromWire(wire.code, wire.message, wire.details, false);
      assert.equal(back.code, code);
      assert.deepEqual(back.details, { ...details, ...waitOf(code) });
      assert.equal(back.message, error.message);
    });
  }

  it('preserve mayHaveApplied for reads and writes', async () => {
    const details = fc.record({ mayHaveApplied: fc.boolean(), failed: fc.nat() });
    await fc.assert(
      fc.property(fc.constantFrom(...codes), details, fc.boolean(), (code, given, isWrite) => {
        const wire = errorToWire(new QuorateError(code, { ...given }));
        const back = errorFromWire(wire.code, wire.message, wire.details, isWrite);
        assert.equal(back.mayHaveApplied, given.mayHaveApplied);
        assert.deepEqual(back.details, { ...given, ...waitOf(code) });
      }),
    );
  });

  it('include a retry delay if the node is overloaded', () => {
    const packed = unpack(errorToWire(new QuorateError('OVERLOADED')).details, 'RetryInfo');
    assert.ok(packed);
    const { retryDelay } = RetryInfo.decode(packed);
    assert.equal(retryDelay?.seconds, 0n);
    assert.ok(retryDelay.nanos > 0);
    const other = errorToWire(new QuorateError('INTERNAL'));
    assert.equal(unpack(other.details, 'RetryInfo'), undefined);
  });

  it('name the invalid field of a request', () => {
    const error = new QuorateError('INVALID_KEY', { field: 'text_key' }, 'text_key is empty');
    const packed = unpack(errorToWire(error).details, 'BadRequest');
    assert.ok(packed);
    const { fieldViolations } = BadRequest.decode(packed);
    assert.equal(fieldViolations.length, 1);
    assert.equal(fieldViolations[0]?.field, 'text_key');
    assert.equal(fieldViolations[0]?.description, 'text_key is empty');
  });
});

describe('statuses without Quorate details', () => {
  for (const [status, isWrite, code, mayHaveApplied] of [
    [4, true, 'WRITE_TIMEOUT', true],
    [4, false, 'READ_TIMEOUT', false],
    [14, true, 'CONNECTION_FAILED', true],
    [14, false, 'CONNECTION_FAILED', false],
    [1, true, 'CANCELLED', true],
    [1, false, 'CANCELLED', false],
    [12, true, 'UNIMPLEMENTED', false],
    [3, true, 'INVALID_ARGUMENT', false],
    [8, true, 'OVERLOADED', true],
    [2, true, 'INTERNAL', true],
    [13, true, 'INTERNAL', true],
    [2, false, 'INTERNAL', false],
  ] as const) {
    const applied = mayHaveApplied ? 'which may have applied' : 'which has not applied';
    it(`${status} of a ${isWrite ? 'write' : 'read'} is ${code}, ${applied}`, () => {
      const error = errorFromWire(status, 'from the transport', undefined, isWrite);
      assert.equal(error.code, code);
      assert.equal(error.mayHaveApplied, mayHaveApplied);
    });
  }

  it('are classified by code if their details are foreign or malformed', async () => {
    const foreign = Status.encode({ code: 14, message: '', details: [] }).finish();
    const unknown = errorToWire(new QuorateError('INTERNAL')).details;
    const renamed = Buffer.from(
      unknown.toString('latin1').replace('INTERNAL', 'NOVELTY!'),
      'latin1',
    );
    const other = Buffer.from(
      unknown.toString('latin1').replace('quorate.v1', 'example.v1'),
      'latin1',
    );
    for (const details of [foreign, renamed, other, Buffer.of(0xff, 0xff, 0xff), Buffer.alloc(0)]) {
      assert.equal(errorFromWire(14, '', details, true).code, 'CONNECTION_FAILED');
    }
    await fc.assert(
      fc.property(fc.uint8Array(), (details) => {
        assert.equal(errorFromWire(14, '', details, true).code, 'CONNECTION_FAILED');
      }),
    );
  });

  it('keeps a name that looks like a number', () => {
    const error = new QuorateError('NODE_NOT_READY', { node: '007' });
    const { code, message, details } = errorToWire(error);
    assert.deepEqual(errorFromWire(code, message, details, false).details, { node: '007' });
  });
});

describe('transport statuses', () => {
  it('separate an oversized message from overload', () => {
    const oversized = errorFromWire(
      8,
      'Received message larger than max (5 vs 4)',
      undefined,
      true,
    );
    assert.deepEqual([oversized.code, oversized.mayHaveApplied], ['INVALID_ARGUMENT', true]);
    const shed = errorFromWire(8, 'Bandwidth exhausted or memory limit exceeded', undefined, false);
    assert.deepEqual([shed.code, shed.retryable], ['OVERLOADED', true]);
  });

  it('report a reset stream as a lost connection', () => {
    const reset = errorFromWire(13, 'Received RST_STREAM with code 2', undefined, true);
    assert.deepEqual([reset.code, reset.mayHaveApplied], ['CONNECTION_FAILED', true]);
  });
});

describe('trailers', () => {
  it('fit into 4 KiB whatever text the error echoes', () => {
    for (const unit of ['a', ' ', '%', 'ö', '鍵', '🌍', '\ud800']) {
      for (const count of [1, 700, 100_000]) {
        const text = unit.repeat(count);
        const error = new QuorateError(
          'INVALID_KEY',
          { field: text, text, mayHaveApplied: false },
          text,
        );
        const { code, message, details } = errorToWire(error);
        assert.ok(encodeURI(message).length + details.toString('base64').length < 3_700);
        const received = errorFromWire(code, message, details, true);
        assert.deepEqual(
          [received.code, received.details['mayHaveApplied']],
          ['INVALID_KEY', false],
        );
      }
    }
  });
});

it('keeps the cause and the advice of an error that repeats long input', () => {
  const error = QuorateError.invalid('node', `no node "${'x'.repeat(4e6)}": use one of a, b`);
  assert.match(errorToWire(error).message, /^no node "x+…x+": use one of a, b$/);
});

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../../src/base/bytes.ts';
import type { Condition } from '../../../../../src/model/condition.ts';
import { clockAtMs, clockMax } from '../../../../../src/model/version.ts';
import {
  droppedValue,
  type Value,
  type VersionedValue,
} from '../../../../../src/model/versioned-value.ts';
import { applyChange, type Outcome } from '../../../../../src/server/coordinator/cas/change.ts';
import type { Base } from '../../../../../src/server/coordinator/cas/prepare-core.ts';
import { textRecord, versionAt } from '../../../model/samples.ts';

const version = versionAt(1);
const value: Value = { kind: 'text', bytes: encodeText('new') };
const nothing: Base = { version: undefined, record: undefined, hasFullValue: true };
const nowMs = 5_000_000_000_000;

function baseOf(record: VersionedValue): Base {
  return { version: record.version, record, hasFullValue: true };
}

function holding(text: string, kind: Value['kind'] = 'text', expireTimeMs?: number): Base {
  const expiry = expireTimeMs === undefined ? {} : { expireTimeMs };
  return baseOf({ version, value: { kind, bytes: encodeText(text), ...expiry } });
}

const write = (condition: Condition, base: Base, judgedAtMs: number | undefined = nowMs) =>
  applyChange({ kind: 'write', condition, value }, base, judgedAtMs, undefined);
const add = (by: bigint, base: Base, expireTimeMs?: number) =>
  applyChange({ kind: 'add', by }, base, nowMs, expireTimeMs);

function textIn(outcome: Outcome): string | undefined {
  return outcome.kind === 'write' ? Buffer.from(outcome.value?.bytes ?? []).toString() : undefined;
}

describe('a write with a condition', () => {
  it('creates an absent key and records the clock of its absence', () => {
    const absent = { kind: 'absent' } as const;
    const keyAbsentSince = (base: Base) => {
      const outcome = write(absent, base);
      return outcome.kind === 'write' ? outcome.keyAbsentSince : undefined;
    };
    assert.equal(keyAbsentSince(nothing), 0n);
    const threshold = { clock: 77n, node: '!' };
    assert.equal(keyAbsentSince({ ...nothing, version: threshold }), 77n);
    assert.equal(keyAbsentSince(baseOf({ version, value: undefined })), version.clock);
    assert.equal(keyAbsentSince(holding('old', 'text', nowMs - 1)), clockAtMs(nowMs - 1));
    // An imported record may expire beyond the largest hybrid clock, which no message can encode.
    const endless = { version, value: droppedValue(8_640_000_000_000_000) };
    assert.ok((keyAbsentSince(baseOf(endless)) ?? 0n) <= clockMax);
    assert.equal(write(absent, holding('old')).kind, 'unmet');
    assert.equal(write(absent, holding('old', 'text', nowMs + 1)).kind, 'unmet');
  });

  it('replaces only the expected version, expired or not', () => {
    assert.equal(textIn(write({ kind: 'version', version }, holding('old'))), 'new');
    assert.equal(textIn(write({ kind: 'version', version }, holding('old', 'text', 1))), 'new');
    assert.equal(write({ kind: 'version', version: versionAt(2) }, holding('old')).kind, 'unmet');
  });

  it('cannot evaluate a value with a TTL without a trusted clock', () => {
    const judge = (condition: Condition, base: Base) =>
      applyChange({ kind: 'write', condition, value }, base, undefined, undefined).kind;
    assert.equal(judge({ kind: 'absent' }, holding('old', 'text', 1)), 'expiry-unknown');
    assert.equal(judge({ kind: 'absent' }, holding('old')), 'unmet');
    assert.equal(judge({ kind: 'present' }, holding('old')), 'write');
  });

  it('restores only over an older record', () => {
    const restored = (than: bigint, base: Base) => write({ kind: 'older', than }, base).kind;
    assert.equal(restored(1n, nothing), 'write');
    assert.equal(restored(version.clock, holding('old')), 'unmet');
    assert.equal(restored(version.clock + 1n, holding('old')), 'write');
    const origin = { madeAt: version.clock + 9n, requestId: 'r', keyAbsentSince: undefined };
    const later = baseOf({ ...textRecord({ ...version, number: 1 }), origin });
    assert.equal(restored(version.clock + 1n, later), 'unmet');
  });
});

describe('an addition', () => {
  it('starts from zero, then preserves the kind and expiry time', () => {
    assert.equal(textIn(add(5n, nothing)), '5');
    assert.equal(textIn(add(5n, holding('7', 'text', 1))), '5');
    const sum = add(-9n, holding('7', 'json', nowMs + 5), nowMs + 99);
    assert.ok(sum.kind === 'write');
    assert.deepEqual([textIn(sum), sum.value?.kind], ['-2', 'json']);
    assert.equal(sum.value?.expireTimeMs, nowMs + 5);
    const first = add(1n, nothing, nowMs + 99);
    assert.equal(first.kind === 'write' && first.value?.expireTimeMs, nowMs + 99);
  });

  it('requires an integer and a sum within 64 bits', () => {
    for (const text of ['', 'x', '1.5', '1e3', ' 1', '9223372036854775808', `${'0'.repeat(30)}1`]) {
      assert.equal(add(1n, holding(text)).kind, 'unmet', text);
    }
    assert.equal(add(1n, holding('9223372036854775807')).kind, 'unmet');
    assert.equal(textIn(add(-1n, holding('9223372036854775807'))), '9223372036854775806');
  });
});

describe('a TTL change that requires only a present key', () => {
  const change = {
    kind: 'write',
    condition: { kind: 'present' },
    value,
    readVersion: version,
  } as const;

  it('keeps the bytes and the type of its base, but not the expiry time', () => {
    const base = holding('7', 'json', nowMs + 1);
    const kept = { kind: 'json', bytes: encodeText('7') };
    for (const expiry of [{}, { expireTimeMs: nowMs + 9 }]) {
      const outcome = applyChange(change, base, nowMs, expiry.expireTimeMs);
      assert.deepEqual(outcome.kind === 'write' && outcome.value, { ...kept, ...expiry });
    }
  });

  it('fails on an older base than it has read', () => {
    const later = { ...change, readVersion: versionAt(2) };
    assert.equal(applyChange(later, holding('7'), nowMs, undefined).kind, 'unmet');
  });

  it('fails on a value that is absent, expired, long or omitted', () => {
    const [expired, long] = [holding('7', 'text', nowMs), holding('x'.repeat(1_025))];
    for (const base of [nothing, expired, long, { ...holding(''), hasFullValue: false }])
      assert.equal(applyChange(change, base, nowMs, undefined).kind, 'unmet');
  });
});

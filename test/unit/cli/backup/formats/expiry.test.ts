import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { readExpiry } from '../../../../../src/cli/backup/formats/expiry.ts';
import { ExportTotals } from '../../../../../src/cli/backup/formats/export-format.ts';
import type { UnreadableInput } from '../../../../../src/cli/backup/formats/import-item.ts';

/** The expiry time that a field sets, or the message and the readings of the refusal. */
function read(field: string, text: string, dropsUnknownExpiry = false) {
  const ignore = () => undefined;
  try {
    return readExpiry([[field, text]], 1, {
      totals: new ExportTotals(),
      acceptsEdits: false,
      allowsIncomplete: false,
      format: 'csv',
      isFormatNamed: false,
      dropsUnknownExpiry,
      nowMs: 0,
      warn: ignore,
      omit: ignore,
    });
  } catch (error: unknown) {
    const { message, readings } = error as UnreadableInput;
    return `${message} ${JSON.stringify(readings)}`;
  }
}

const noonMs = Date.UTC(2030, 0, 31, 12);

describe('an expiry time', () => {
  it('is read as databases and languages print it', () => {
    for (const text of [
      '2030-01-31T12:00Z',
      '2030-01-31t12:00:00z',
      '20300131T130000+0100',
      '2030-01-31 12:00:00+00',
      '2030-01-31 17:30:00+05:30',
      '2030-01-31 04:00:00.0000000 -08:00',
      '2030-01-31 12:00:00 UTC',
      'Thu, 31 Jan 2030 12:00:00.000000000 UTC +00:00',
      '31-JAN-2030 01.00.00.000000 PM +01:00',
      '2030-01-31 13:00:00.000 Europe/Paris',
      '2030-01-31 12:00:00 Europe/London',
      '2030-01-31 08:30:00 America/St_Johns',
      '2030-01-31 13:00:00 +0100 CET m=+3600.000012',
      '2030-01-31 09:00:00 -0300 -03',
      '2030-01-31 20:00:00 +0800 CST',
      '2030-01-31T13:00+01:00[Europe/Paris]',
      '2030-01-31T12:00Z[UTC]',
      '2030/01/31 12:00:00 +0000',
      'Thu, 31 Jan 2030 12:00:00 GMT',
      'Thursday, 31-Jan-2030 12:00:00 UTC',
      'Thu Jan 31 2030 13:00:00 GMT+0100 (Central European Standard Time)',
      'Thu Jan 31 13:00:00 CET 2030',
      'Thu Jan 31 12:00:00 PM UTC 2030',
      'Fri Feb  1 12:00:00 AM +12 2030',
      'Thu 31 Jan 2030 07:00:00 AM EST',
      'Thu Jan 31 13:00:00 2030 +0100',
      '1896091200',
      '1896091200.0',
      '1896091200000',
      '1896091200000000',
      '1896091200000000000',
    ]) {
      assert.equal(read('expiresat', text), noonMs, text);
    }
  });

  it('keeps milliseconds', () => {
    for (const text of ['2030-01-31T12:00:00,250999+00:00', '1896091200.25', '1896091200250.5']) {
      assert.equal(read('expiresat', text), noonMs + 250, text);
    }
  });

  it('is absent if a database prints it as not set', () => {
    for (const text of ['', 'NULL', '\\N', 'infinity']) {
      assert.equal(read('expiresat', text), undefined, text);
    }
  });

  it('is absent if it is the zero time of a language or database', () => {
    for (const text of [
      '0001-01-01T00:00:00Z',
      '0001-01-01 00:00:00 +0000 UTC',
      '0000-12-31T16:07:02-07:52',
      '0001-01-01T00:00:00',
      '0000-00-00 00:00:00',
      '-62135596800',
    ]) {
      assert.equal(read('expiresat', text), undefined, text);
    }
  });

  it('is read under its common names', () => {
    for (const name of ['expires', 'expire_at', 'Expiry', 'expirationDate', 'expireTime']) {
      assert.equal(read(name, '1896091200'), noonMs, name);
    }
  });

  it('is rejected with the cause unless it names one instant', () => {
    for (const [cause, ...texts] of [
      ['no time zone', '2030-01-31', '2030-01-31 12:00:00', 'Thu Jan 31 12:00:00 2030'],
      [
        'ambiguous time zone',
        '2030-01-31 12:00 CST',
        '2030-01-31 12:00 PST',
        '2030-01-31 12:00 Mars/Base',
        '2030-01-31 12:00+25',
        '2030-01-31 12:00:00+00 BC',
        '2030-01-31 12:00+530',
      ],
      ['clock change', '2030-03-31 02:30 Europe/Paris', '2030-10-27 02:30 Europe/Paris'],
      ['not a valid time', '2030-02-30T12:00:00Z', '2030-01-31T12:61Z', '31 Foo 2030 12:00 GMT'],
      ['not a valid time', '2030-01-31 25:00:00 PM UTC', '2030-01-31 13:00:00 AM UTC'],
      ['known format', '01/02/2030 12:00 UTC', '3600', '20300131120000', '47514.5', '1.89609E+12'],
    ]) {
      for (const text of texts) {
        assert.match(String(read('expiresat', text)), new RegExp(`${cause}`), text);
      }
    }
  });
});

describe('a TTL', () => {
  it('is read if it has one meaning', () => {
    for (const [text, ttlMs] of [
      ['86400', 86_400_000],
      ['86\u202f400', 86_400_000],
      ["86'400", 86_400_000],
      ['1.209.600', 1_209_600_000],
      ['1,209,600', 1_209_600_000],
      ['0.500', 500],
      ['3600.000', 3_600_000],
      ['5m', 300_000],
    ] as const) {
      assert.equal(read('ttlseconds', text), ttlMs, text);
    }
  });

  it('takes its unit from the name of its field', () => {
    for (const name of ['TTL (s)', 'ttl_sec', 'ttlInSeconds', 'TTL [s]', 'expires_in_seconds'])
      assert.equal(read(name, '60'), 60_000, name);
    for (const name of ['TTL (ms)', 'ttlMillis']) assert.equal(read(name, '60'), 60, name);
  });
});

describe('an expiry that cannot be read', () => {
  for (const [field, text, cause] of [
    ['ttl_seconds', '86.400', /separator .* is ambiguous/],
    ['ttl_seconds', '86,400', /separator .* is ambiguous/],
    ['ttl', '3.600 s', /separator .* is ambiguous/],
    ['ttl', '3600', /has no unit/],
    ['ttl_seconds', '-1', /TTL is invalid/],
    ['expires', '3600', /not in a known format/],
    ['valid_until', 'Friday', /may be an expiry/],
    ['session_ttl', '60', /may be an expiry/],
    ['maxAge', '60', /may be an expiry/],
    ['cache_ttl_in_millis', '60', /may be an expiry/],
    ['px', '60', /may be an expiry/],
    ['valid_for', '60', /may be an expiry/],
    ['Ablauf', '31.01.1975', /may be an expiry/],
    ['end', '1975-01-31 12:00:00', /may be an expiry/],
    ['duration', '30s', /may be an expiry/],
    ['keep', '30d', /may be an expiry/],
    ['retention', '30 days', /may be an expiry/],
    ['keep', '1 Year', /may be an expiry/],
    ['keep', '1h30m', /may be an expiry/],
    ['keep', 'PT10M', /may be an expiry/],
    ['ends', '12/31/1975', /may be an expiry/],
    ['ends', '1/2/1975', /may be an expiry/],
    ['ends', '1975/1/2', /may be an expiry/],
    ['ends', 'Jan 31, 1975', /may be an expiry/],
    ['ends', 'Friday, 31 January 1975', /may be an expiry/],
    ['ends', '31-Jan-1975', /may be an expiry/],
  ] as const) {
    it(`is dropped only on request from ${field} ${text}`, () => {
      assert.match(String(read(field, text)), cause);
      assert.match(String(read(field, text)), /"dropUnknownExpiry":true/);
      assert.equal(read(field, text, true), undefined);
    });
  }

  it('is not suspected in other fields', () => {
    for (const [field, text] of [
      ['note', 'until 1975'],
      ['created', '1969-01-31'],
      ['settled', '1'],
      ['size', '3600'],
      ['size', '10M'],
      ['release', '1.2.75'],
      ['room', 'Hall 12 1975'],
      ['lease', '0'],
      ['expired', 'false'],
    ] as const)
      assert.equal(read(field, text), undefined, field);
  });
});

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { readExpiry } from '../../../../src/cli/backup/formats/expiry.ts';
import { ExportTotals } from '../../../../src/cli/backup/formats/export-format.ts';

function read(field: string, text: string) {
  const warnings: string[] = [];
  const result = readExpiry((name) => (name === field ? text : undefined), {
    totals: new ExportTotals(),
    acceptsEdits: false,
    nowMs: 0,
    warn: (message) => warnings.push(message),
  });
  return { result, warnings };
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
      assert.deepEqual(read('expiresat', text), { result: noonMs, warnings: [] }, text);
    }
  });

  it('keeps milliseconds', () => {
    for (const text of ['2030-01-31T12:00:00,250999+00:00', '1896091200.25', '1896091200250.5']) {
      assert.equal(read('expiresat', text).result, noonMs + 250, text);
    }
  });

  it('is absent if a database prints it as not set', () => {
    for (const text of ['', 'NULL', '\\N', 'infinity']) {
      assert.equal(read('expiresat', text).result, undefined, text);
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
      assert.deepEqual(read('expiresat', text), { result: undefined, warnings: [] }, text);
    }
  });

  it('draws a warning if its zone also has a meaning outside North America', () => {
    for (const [text, warning] of [
      ['2030-01-31 04:00 PST', /PST is read as UTC-8, but Asia\/Manila/],
      ['Thu Jan 31 07:00:00 cdt 2030', /CDT is read as UTC-5, but America\/Havana/],
      ['2030-01-31 20:00:00 +0800 PST', /^$/],
    ] as const) {
      const { result, warnings } = read('expiresat', text);
      assert.equal(result, noonMs);
      assert.match(warnings.join(), warning);
    }
  });

  it('is rejected with the cause unless it names one instant', () => {
    for (const [cause, ...texts] of [
      ['no time zone', '2030-01-31', '2030-01-31 12:00:00', 'Thu Jan 31 12:00:00 2030'],
      [
        'ambiguous time zone',
        '2030-01-31 12:00 CST',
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
        assert.match(String(read('expiresat', text).result), new RegExp(`${cause}`), text);
      }
    }
  });
});

describe('a TTL', () => {
  it('is read without a warning if it has one meaning', () => {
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
      assert.deepEqual(read('ttlseconds', text), { result: ttlMs, warnings: [] }, text);
    }
  });

  it('draws a warning if its point may group thousands', () => {
    for (const [field, text, ttlMs] of [
      ['ttlseconds', '86.400', 86_400],
      ['ttlms', '60.000', 60],
      ['ttl', '3.600 s', 3_600],
    ] as const) {
      const { result, warnings } = read(field, text);
      assert.equal(result, ttlMs);
      assert.match(warnings.join(), /read as a decimal point/);
    }
  });

  it('is rejected if its comma may be a decimal mark', () => {
    assert.match(String(read('ttlseconds', '86,400').result), /comma .* is ambiguous/);
  });
});

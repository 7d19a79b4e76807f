import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { settingsOfEnvironment } from '../../../src/config/settings.ts';
import { parseLevel, parseMode } from '../../../src/model/choices.ts';
import { formatDuration, parseDuration } from '../../../src/model/duration.ts';
import { parseHostPort } from '../../../src/model/node-address.ts';

describe('settings', () => {
  it('are read from environment variables named after the flags', () => {
    const environment = {
      QUORATE_CLUSTER_NAME: 'blue',
      QUORATE_EMPTY: '',
      QUORATE_PORT: 'tcp://quorate:9090',
      PATH: '/bin',
    };
    assert.deepEqual(settingsOfEnvironment(environment), { 'cluster-name': 'blue' });
  });
});

describe('a duration', () => {
  for (const [text, ms] of [
    ['500ms', 500],
    ['2s', 2_000],
    ['1.5s', 1_500],
    ['1m', 60_000],
    ['10 min', 600_000],
    ['10min', 600_000],
    ['1h30m', 5_400_000],
    ['1 hour, 30 minutes', 5_400_000],
    ['1H30M', 5_400_000],
    ['PT10M', 600_000],
    ['P1DT12H', 129_600_000],
    ['1w', 604_800_000],
    ['2h', 7_200_000],
    ['10d', 864_000_000],
  ] as const) {
    it(`is read from ${text}`, () => assert.equal(parseDuration(text), ms));
    it(`round-trips ${text} through formatting`, () =>
      assert.equal(parseDuration(formatDuration(ms)), ms));
  }

  for (const [text, message] of [
    ['', /number and its unit/],
    ['-1s', /number and its unit/],
    ['1,5h', /number and its unit/],
    ['600', /600 has no unit/],
    ['1h30', /30 has no unit/],
    ['0s', /greater than zero/],
    ['1M', /months/],
    ['P1M', /months/],
    ['1y', /years/],
    ['1m1h', /largest first/],
    ['5x', /unknown unit/],
  ] as const) {
    it(`is not "${text}"`, () =>
      assert.throws(() => parseDuration(text), { code: 'CONFIGURATION', message }));
  }
});

describe('an address', () => {
  for (const [text, formatted] of [
    ['localhost:9090', 'localhost:9090'],
    ['10.0.0.1:1', '10.0.0.1:1'],
    ['[::1]:9090', '[::1]:9090'],
  ] as const) {
    it(`is read from ${text}`, () => assert.equal(parseHostPort(text), formatted));
  }

  for (const text of ['localhost', ':9090', 'host:', 'host:0', 'host:65536', '::1:9090', 'a b:1']) {
    it(`is not "${text}"`, () =>
      assert.throws(() => parseHostPort(text), { code: 'CONFIGURATION' }));
  }
});

describe('a word from a list', () => {
  it('is case-insensitive', () => {
    assert.equal(parseLevel('quorum'), 'QUORUM');
    assert.equal(parseMode('READ_REPAIR'), 'READ-REPAIR');
    assert.equal(parseMode('Read-Repair'), 'READ-REPAIR');
  });

  it('is rejected with the valid choices', () => {
    assert.throws(() => parseMode('some'), { message: /READ-REPAIR, HINTED-HANDOFF, BOTH, NONE/ });
  });
});

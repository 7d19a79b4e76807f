/** The comparison benchmark: request encoding, h2load output parsing and ratios. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { planCompare, ratiosOf, subjectNames, wireCallOf } from '../../bench/compare-plan.ts';
import { parseH2load } from '../../bench/h2load.ts';
import { bareCalls } from '../../bench/load-clients.ts';
import type { Sample } from '../../bench/measure.ts';
import { GetRequest, PutRequest } from '../../generated/quorate/v1/key_value.ts';
import { envelope } from '../../src/server/api/request/envelopes.ts';

function sample(callsPerSecond: number): Sample {
  const cpu = { clientCpuMs: 1, serverCpuMs: 1, bytesMax: undefined, ownBytes: undefined };
  return { answers: callsPerSecond, callsPerSecond, errors: {}, wrong: 0, ...cpu };
}

describe('comparison requests', () => {
  it('match the documented wire format of etcd', () => {
    assert.deepEqual(
      bareCalls['etcd put'].encode(Buffer.from('k'), 2),
      Buffer.from('\x0a\x01k\x12\x02vv'),
    );
    assert.deepEqual(bareCalls['etcd get'].encode(Buffer.from('k'), 2), Buffer.from('\x0a\x01k'));
    // A header, one pair of key, revision and value, and a count.
    const pair = '\x0a\x01k\x10\x07\x2a\x03vvv';
    const found = Buffer.from(`\x0a\x02\x08\x01\x12\x0a${pair}\x20\x01`);
    const { isRight } = bareCalls['etcd get'];
    assert.deepEqual([isRight(found, 3), isRight(found, 2)], [true, false]);
    assert.equal(isRight(Buffer.from('\x0a\x02\x08\x01'), 0), false, 'an absent key');
  });

  it('carry the same key and value for every server', () => {
    const servers = { echo: 'a:1', quorate: ['b:2', 'c:3'], etcd: 'd:4' };
    const put = wireCallOf('quorate put QUORUM', servers);
    const { keyForm, valueForm } = PutRequest.decode(put.message);
    assert.ok(keyForm?.$case === 'rawKey' && valueForm?.$case === 'value');
    const etcd = wireCallOf('etcd put', servers);
    const same = bareCalls['etcd put'].encode(keyForm.value, valueForm.value.length);
    assert.deepEqual(etcd.message, same);
    const { keyForm: read } = GetRequest.decode(wireCallOf('quorate get ONE', servers).message);
    assert.deepEqual(read, keyForm);
    assert.deepEqual(
      subjectNames.map((name) => wireCallOf(name, servers).address),
      ['a:1', 'b:2', 'd:4', 'b:2', 'd:4', 'b:2'],
    );
  });

  it('use gRPC message framing', () => {
    assert.deepEqual([...envelope(Buffer.alloc(258, 7)).subarray(0, 6)], [0, 0, 0, 1, 2, 7]);
  });
});

describe('parsing h2load output', () => {
  const report = `finished in 3.00s, 12345.00 req/s, 3.00MB/s
requests: 37037 total, 37101 started, 37037 done, 36000 succeeded, 7 failed, 5 errored, 0 timeout
status codes: 37037 2xx, 0 3xx, 0 4xx, 0 5xx
traffic: 9.00MB (9437184) total, 1.00MB (1048576) headers (space savings 90.00%), 4.12MB (4320000) data
`;

  it('extracts throughput, failures and response size', () => {
    assert.deepEqual(parseH2load(report, 3), {
      callsPerSecond: 12_000,
      failed: 12,
      answerBytes: 120,
    });
  });

  it('returns undefined without a report', () => {
    assert.equal(parseH2load('could not connect', 3), undefined);
  });
});

describe('the result of a comparison', () => {
  it('has ratios within each round', () => {
    const phases = planCompare([16], ['h2load', 'typed client']);
    const speeds = [1, 3, 2];
    const rows = phases.map((phase) => {
      const calls = phase.subject.startsWith('quorate') ? 900 : 600;
      const all = phase.tool === 'h2load' ? calls : calls * 10;
      return { phase, absent: '', samples: speeds.map((speed) => sample(all * speed)) };
    });
    assert.deepEqual(
      ratiosOf(rows).map(({ yardstick, ratio }) => [yardstick, ratio]),
      [
        ['etcd put', 1.5],
        ['etcd get', 1.5],
        ['echo', 1.5],
        ['etcd put (h2load, 16)', 15],
        ['etcd get (h2load, 16)', 15],
        ['echo (h2load, 16)', 15],
      ],
    );
  });

  it('omits ratios whose baseline was not measured', () => {
    const rows = planCompare([16], ['grpc-js']).map((phase) => ({
      phase,
      absent: 'etcd is not installed',
      samples: phase.subject.startsWith('etcd') ? [] : [sample(100)],
    }));
    assert.deepEqual(
      ratiosOf(rows).map(({ ratio }) => ratio),
      [undefined, undefined, 1],
    );
  });
});

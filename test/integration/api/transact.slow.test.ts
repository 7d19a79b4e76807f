/** Transact through each protocol and the CLI, on nodes with and without a worker process. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { TransactRequest, type TransactStep } from '../../../generated/quorate/v1/key_value.ts';
import { transactionBytesMax, transactionKeysMax } from '../../../src/base/limits.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { decisionKeyOf } from '../../../src/model/decision-key.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { callInJson } from '../../support/client/call-rpc.ts';
import { RawRpc } from '../../support/network/raw-rpc.ts';
import { type ProcessCluster, runCli, startCluster, until } from '../../support/processes.ts';

interface Reply {
  readonly applied?: boolean;
  readonly versions?: readonly string[];
  readonly unmetStep?: number;
  readonly current?: Readonly<Record<string, unknown>>;
  readonly [field: string]: unknown;
}

type Call = (method: string, request: object) => Promise<Reply>;

const timeoutMs = 30_000;
const put = { value: 'x' };

for (const workers of [0, 1]) {
  describe(`transactions on nodes with ${workers} workers`, () => {
    let cluster: ProcessCluster;
    let target: string;
    before(async () => {
      cluster = await startCluster({ nodes: 2, args: [`--workers=${workers}`] });
      target = cluster.address('replica0');
    });
    after(() => cluster.stop());

    const overGrpc: Call = async (method, request) => {
      const replies = callInJson(`KeyValueService/${method}`, request, { target, timeoutMs });
      return (await Array.fromAsync(replies))[0] as Reply;
    };
    const post = (method: string, body: string) =>
      fetch(`http://${target}/quorate.v1.KeyValueService/${method}`, {
        method: 'POST',
        headers: { 'content-type': 'application/json', 'connect-timeout-ms': `${timeoutMs}` },
        body,
      });
    const overHttp: Call = async (method, request) => {
      const response = await post(method, JSON.stringify(request));
      const reply = (await response.json()) as Reply;
      if (!response.ok) throw new Error(`HTTP ${response.status}: ${reply['message']}`);
      return reply;
    };

    for (const [protocol, call] of Object.entries({ gRPC: overGrpc, HTTP: overHttp })) {
      const transact = (...steps: object[]) => call('Transact', { steps });
      const get = (textKey: string) => call('Get', { textKey });
      const keysOf = (name: string) => [...'abcd'].map((each) => `${protocol}:${name}:${each}`);

      it(`applies every write, and returns usable versions, over ${protocol}`, async () => {
        const [a = '', b = '', c = '', d = ''] = keysOf('applied');
        await call('Put', { textKey: c, ...put });
        const { applied, versions = [] } = await transact(
          { textKey: a, ifAbsent: true, put: { json: { seats: [1] }, ttl: '600s' } },
          { rawKey: btoa(b), put: { rawValue: 'AP8=', expireTime: '2100-01-31T12:00:00Z' } },
          { textKey: c, ifPresent: true, delete: true },
          { textKey: d, ifAbsent: true },
        );
        const read = await Promise.all([a, b, c, d].map(get));
        assert.equal(applied, true);
        assert.deepEqual(
          versions,
          read.map(({ version = '' }) => version),
        );
        assert.deepEqual(
          read.map(({ json, rawValue, found }) => json ?? rawValue ?? found),
          [{ seats: [1] }, 'AP8=', false, false],
        );
        const leftMs = Date.parse(String(read[0]?.['expireTime'])) - Date.now();
        assert.ok(leftMs > 500_000 && leftMs <= 601_000, `${leftMs} ms`);
        assert.equal(read[1]?.['expireTime'], '2100-01-31T12:00:00Z');
        const again = () => [
          call('Put', { textKey: a, ifVersion: versions[0], ...put }),
          transact({ textKey: b, ifVersion: versions[1], put }),
        ];
        for (const reply of await Promise.all(again())) assert.equal(reply.applied, true);
        for (const reply of await Promise.all(again())) assert.equal(reply.applied, false);
      });

      it(`reports an unmet step and writes nothing, over ${protocol}`, async () => {
        const [a = '', b = ''] = keysOf('unmet');
        await transact({ textKey: a, put: { jsonText: '{"n": 1}' } });
        const unmet = { textKey: a, ifAbsent: true };
        assert.deepEqual(await transact({ textKey: b, put }, unmet), {
          applied: false,
          unmetStep: 1,
          current: await get(a),
        });
        const { unmetStep, current } = await call('Transact', { steps: [unmet], jsonAsText: true });
        assert.deepEqual([unmetStep, current?.['value']], [0, '{"n": 1}']);
        assert.equal((await get(b))['found'], false);
      });

      it(`names the invalid step and writes nothing, over ${protocol}`, async () => {
        const [first = '', textKey = ''] = keysOf('invalid');
        const reserved = Buffer.from(decisionKeyOf(7, Buffer.alloc(16))).toString('base64');
        const cases: readonly (readonly [object, RegExp])[] = [
          [{}, /no key/],
          [{ textKey }, /neither a condition nor a write/],
          [{ textKey: '', put }, /0 bytes/],
          [{ rawKey: btoa(first), put }, /repeats the key of steps\[0\]/],
          [{ textKey: 'lock:job', ifPresent: true }, /under lock:/],
          [{ rawKey: reserved, put }, /reserved/],
          [{ textKey, ifAbsent: false, put }, /if_absent is false/],
          [{ textKey, ifPresent: false, put }, /if_present is false/],
          [{ textKey, ifVersion: 'latest', put }, /not a valid version/],
          [{ textKey, ifVersion: '', put }, /use if_absent/],
          [{ textKey, ifAbsent: true, delete: false }, /delete is false/],
          [{ textKey, put, delete: true }, /oneof/],
          [{ textKey, put: {} }, /no value/],
          [{ textKey, put: { jsonText: '{' } }, /not JSON/],
          [{ textKey, put: { json: JSON.parse('{"__proto__": 1}') } }, /__proto__/],
          [{ textKey, put: { ...put, ttl: '0s' } }, /greater than 0/],
          [{ textKey, put: { ...put, ttl: '10m' } }, /seconds such as/],
          [{ textKey, put: { ...put, expireTime: '1999-01-01T00:00:00Z' } }, /2000 to 9999/],
          [{ textKey, put, ttl: '5s' }, /"ttl" is unknown/],
        ];
        for (const [step, message] of cases) {
          const refused = transact({ textKey: first, put }, step);
          await assert.rejects(refused, { message: /^(HTTP 400: )?steps\[1\]/ });
          await assert.rejects(refused, { message });
        }
        await assert.rejects(transact(), /has 0 steps/);
        assert.equal((await get(first))['found'], false);
      });

      it(`accepts a transaction at the limits, and none beyond, over ${protocol}`, async () => {
        const keys = Array.from({ length: transactionKeysMax }, (_, index) =>
          `${protocol}:limits:${index}:`.padEnd(1_024, 'k'),
        );
        const valueBytes = transactionBytesMax / transactionKeysMax - 1_024;
        const stepsOf = (extraBytes: number) =>
          keys.map((key, index) => {
            const value = Buffer.alloc(valueBytes + (index === 0 ? extraBytes : 0), 0xff);
            return { rawKey: btoa(key), ifAbsent: true, put: { rawValue: value.toBase64() } };
          });
        await assert.rejects(transact(...stepsOf(1)), /1048577 bytes, but the limit is 1048576/);
        await assert.rejects(transact(...stepsOf(-9), { key: 7, put }), /has 65 steps/);
        const { applied, versions } = await transact(...stepsOf(0));
        assert.deepEqual([applied, versions?.length], [true, transactionKeysMax]);
        const { rawValue } = await get(keys.at(-1) ?? '');
        assert.equal(Buffer.from(String(rawValue), 'base64').length, valueBytes);
      });
    }

    it('keeps every digit of a long number over HTTP', async () => {
      const json = '{"id":12345678901234567890}';
      const body = `{"steps":[{"key":1,"ifAbsent":true,"put":{"json":${json}}}]}`;
      assert.match(await (await post('Transact', body)).text(), /"applied":true/);
      assert.ok((await (await post('Transact', body)).text()).includes(`"json":${json}`));
    });

    it('refuses messages that no JSON request produces', async (context) => {
      const rpc = new RawRpc(target);
      context.after(() => rpc.close());
      const refusal = async (bytes: Uint8Array) => {
        const { code, details, message } = QuorateError.from(
          await rpc.unary(methods.transact.path, bytes),
        );
        assert.equal(details['mayHaveApplied'], false);
        return `${code} ${details['field']} ${message}`;
      };
      const step: Partial<TransactStep> = {
        keyForm: { $case: 'key', value: 2 },
        write: { $case: 'delete', value: false },
      };
      const request = TransactRequest.encode(TransactRequest.fromPartial({ steps: [step] }));
      assert.match(await refusal(request.finish()), /^INVALID_ARGUMENT steps\[0\]\.delete /);
      assert.match(await refusal(Buffer.from('0a031201ff', 'hex')), /steps\[0\]: .*not UTF-8/);
      assert.match(await refusal(Buffer.alloc(200_000, '0a00', 'hex')), /has 100000 steps/);
    });

    it('counts calls and restarts, and holds no intent afterwards', async () => {
      const metric = async (name: string) => {
        const lines = (await (await fetch(`http://${target}/metrics`)).text()).split('\n');
        return Number(lines.find((line) => line.startsWith(`${name} `))?.replace(/.* /, ''));
      };
      const calls = 'quorate_requests_total{method="Transact",level="QUORUM",outcome="OK"}';
      const steps = [3, 4].map((key) => ({ key, put }));
      await overHttp('Transact', { steps });
      const earlier = await metric(calls);
      await Promise.all(Array.from({ length: 8 }, () => overHttp('Transact', { steps })));
      assert.equal(await metric(calls), earlier + 8);
      await until('a transaction has restarted', async () => {
        await Promise.all([0, 1, 2].map(() => overHttp('Transact', { steps })));
        return (await metric('quorate_transaction_restarts_total')) > 0;
      });
      await until('no intent', async () => (await metric('quorate_transaction_intents')) === 0);
      assert.equal(await metric('quorate_transaction_blocked_seconds'), 0);
      assert.ok(Number.isInteger(await metric('quorate_transactions_recovered_total')));
    });

    if (workers > 0) return;
    const cli = (args: readonly string[], input = '') =>
      runCli([...args, '--server', target, '--timeout', '30s'], { input });

    it('runs with quorate transact, in each output format', async () => {
      const request = JSON.stringify({
        steps: [
          { textKey: 'cli:a', put },
          { textKey: 'cli:b', delete: true },
          { textKey: 'cli:c', ifAbsent: true },
        ],
      });
      const text = await cli(['transact', '-'], request);
      assert.equal(text.code, 0, text.stderr);
      assert.match(text.stdout, /^stored cli:a at \S+\ndeleted cli:b at \S+\nchecked cli:c\n$/);
      const versions = async () => {
        const read = ['cli:a', 'cli:b'].map((textKey) => overHttp('Get', { textKey }));
        return [...(await Promise.all(read)).map(({ version }) => version), ''];
      };
      const raw = await cli(['transact', request, '-o', 'raw']);
      assert.equal(raw.stdout, `${(await versions()).join('\n')}\n`);
      const json = await cli(['transact', request, '-o', 'json']);
      assert.deepEqual(JSON.parse(json.stdout), { applied: true, versions: await versions() });
    });

    it('makes quorate transact exit 1 with the unmet step and its value', async () => {
      const { version } = await overHttp('Put', { textKey: 'seat', value: 'Ada' });
      const request =
        '{"steps": [{"key": 9, "delete": true}, {"textKey": "seat", "ifAbsent": true}]}';
      const { code, stdout, stderr } = await cli(['transact', request]);
      assert.deepEqual([code, stdout], [1, 'Ada\n']);
      assert.ok(stderr.includes(`steps[1] does not hold: seat is at ${version}`), stderr);
      const json = await cli(['transact', request, '-o', 'json']);
      const { applied, unmetStep, key, value } = JSON.parse(json.stdout);
      assert.deepEqual([json.code, applied, unmetStep, key, value], [1, false, 1, 'seat', 'Ada']);
      const misspelled = await cli(['transact', request.replace('ifAbsent', 'absent')]);
      assert.equal(misspelled.code, 2);
      assert.match(misspelled.stderr, /steps\[1\]: .*"absent" is unknown/);
    });

    it('runs in the console, where JSON may span lines', async () => {
      const step = '{"textKey": "console", "put": {"value": "a b"}}';
      const input = `transact {"steps": [\n  ${step}\n]}\nget console\ntransact -\n`;
      const { stdout, stderr } = await runCli(['console', target], { input });
      assert.match(stdout, /^stored console at \S+\na b\n$/);
      assert.match(stderr, /write the JSON after transact/);
    });
  });
}

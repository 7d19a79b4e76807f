/** Requests for one large value, up to near the limit of 1 MiB. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { http } from '../limits/clients.ts';
import { assertCount, documentOf, repeat, write } from './inputs.ts';
import {
  clientProbe,
  commandProbe,
  grpcProbe,
  httpProbe,
  type Input,
  type Probe,
  type ProbeScope,
  type Suite,
} from './probe.ts';

const large = { dimension: 'value bytes', usual: 90_000 } as const;
const stored = { ...large, prepare: store } as const;
/** One request for the usual value takes too little time to measure. */
const rounds = 5;
const hourMs = 3_600_000;
const json = 'application/json';

const textOf = ({ size }: Input) => JSON.stringify(documentOf(size));
const jsonBody = (value: unknown) => Buffer.from(JSON.stringify(value));

async function store(scope: ProbeScope): Promise<void> {
  const send = await scope.stage.sender(scope);
  await send(http(`/v1/keys/${scope.prefix}`, 'PUT', Buffer.from(textOf(scope)), json));
}

function assertWhole(output: string | Buffer, { size }: Input): void {
  assertCount(output, 'item0', Object.keys(documentOf(size)).length);
}

/** A command that prints the stored value. */
function printer(name: string, command: string, ...flags: string[]): Probe {
  return commandProbe(name, stored, async (scope) =>
    assertWhole(await scope.quorate([command, scope.prefix, ...flags]), scope),
  );
}

const commands = [
  commandProbe('put (JSON)', large, async (scope) => {
    const file = write(scope, 'value.json', textOf(scope));
    assert.match(await scope.quorate(['put', scope.prefix, '--json', '--file', file]), /stored/);
  }),
  printer('get', 'get'),
  printer('list (JSON)', 'list', '-o', 'json'),
  printer('watch (JSON)', 'watch', '--current', '--limit', '1', '-o', 'json'),
  commandProbe('exists, expire, ttl', stored, async ({ quorate, prefix }) => {
    assert.equal(await quorate(['exists', prefix]), 'true\n');
    await quorate(['expire', prefix, '1h']);
    assert.match(await quorate(['ttl', prefix, '-o', 'raw']), /^3\d{3}\n/);
  }),
  commandProbe('increment (of a value that is no counter)', stored, ({ quorate, prefix }) =>
    quorate(['increment', prefix], { exitCode: 4 }),
  ),
  commandProbe('transact (JSON)', { ...large, calls: ['Transact'] }, async (scope) => {
    const step = { textKey: scope.prefix, put: { json: documentOf(scope.size) } };
    const input = JSON.stringify({ steps: [step] });
    assert.match(await scope.quorate(['transact', '-'], { input }), /stored/);
  }),
  // Linux limits an argument to 128 KiB.
  commandProbe('rpc (Put)', { ...large, usual: 12_000 }, async ({ quorate, prefix, size }) => {
    const request = JSON.stringify({ textKey: prefix, json: documentOf(size) });
    assert.match(await quorate(['rpc', 'KeyValueService/Put', request]), /version/);
  }),
  commandProbe('console (JSON)', large, async (scope) => {
    const input = `put ${scope.prefix} ${textOf(scope)} --json\nget ${scope.prefix}\n`;
    assertWhole(await scope.quorate(['console'], { input }), scope);
  }),
  commandProbe('console (invalid, deep JSON)', { ...large, usual: 7_000 }, async (scope) => {
    const input = `put ${scope.prefix} ${'[ '.repeat(scope.size / 2)}x --json\n`;
    await scope.quorate(['console'], { input, exitCode: 2 });
  }),
];

const clientCalls = [
  clientProbe('put, get (JSON)', large, async ({ client, prefix, size }) => {
    const document = documentOf(size);
    await repeat(rounds, async () => {
      await client.put(prefix, document);
      assert.equal(JSON.stringify(await client.get(prefix)), JSON.stringify(document));
    });
  }),
  clientProbe('transact, transaction (JSON)', large, async ({ client, prefix, size }) => {
    const document = documentOf(size);
    await repeat(2, async () => {
      assert.ok((await client.transact([{ key: prefix, put: document }])).applied);
      const read = await client.transaction((tx) => tx.get(prefix));
      assert.equal(JSON.stringify(read), JSON.stringify(document));
    });
  }),
  clientProbe('update (beside a long number)', { ...large, prepare: storeLong }, async (scope) => {
    const { client, prefix } = scope;
    await repeat(2, async (round) => {
      const { value } = await client.update<{ round: number }>(prefix, (old) => ({
        ...old,
        round,
      }));
      assert.equal(value.round, round);
    });
  }),
  clientProbe('claim', large, ({ client, prefix, size }) =>
    repeat(rounds, async (round) => {
      const { answer } = await client.claim(`${prefix}${round >> 1}`, () => documentOf(size));
      assertWhole(JSON.stringify(answer), { prefix, size });
    }),
  ),
  clientProbe('mirror, register', large, async ({ client, prefix, size }) => {
    const mirror = client.mirror(prefix);
    await mirror.ready;
    await repeat(rounds, async (round) => {
      const key = `${prefix}${round}`;
      await Promise.all([once(mirror, 'change'), client.register(key, documentOf(size))]);
    });
    assertWhole(JSON.stringify(mirror.get(`${prefix}0`)), { prefix, size });
  }),
];

async function storeLong(scope: ProbeScope): Promise<void> {
  const send = await scope.stage.sender(scope);
  const text = `{"id":12345678901234567890,"items":${textOf(scope)}}`;
  await send(http(`/v1/keys/${scope.prefix}`, 'PUT', Buffer.from(text), json));
}

const requests = [
  grpcProbe('Put, Expire, Get', large, async (scope) => {
    const client = scope.stage.nodeClient(scope);
    await repeat(rounds, async () => {
      await client.put(scope.prefix, { kind: 'json', json: documentOf(scope.size) });
      await client.expire(scope.prefix, { ttlMs: hourMs });
      const { value } = await client.get(scope.prefix);
      assert.equal(value?.kind === 'json' && JSON.stringify(value.json), textOf(scope));
    });
  }),
  httpProbe(
    'PUT /v1/keys/{key}, PATCH /v1/keys/{key}, GET /v1/keys/{key}, DELETE /v1/keys/{key}',
    large,
    async (scope) => {
      const [send, path] = [await scope.stage.sender(scope), `/v1/keys/${scope.prefix}`];
      await repeat(rounds, async () => {
        await send(http(path, 'PUT', Buffer.from(textOf(scope)), json));
        await send(http(`${path}?ttl=1h`, 'PATCH'));
        assertWhole(await send(http(path)), scope);
        await send(http(path, 'DELETE'));
      });
    },
  ),
  httpProbe('POST /put, GET /get, DELETE /delete', large, async (scope) => {
    const [send, key] = [await scope.stage.sender(scope), scope.prefix];
    await repeat(rounds, async () => {
      await send(http('/put', 'POST', jsonBody({ key, value: documentOf(scope.size) }), json));
      assertWhole(await send(http(`/get?key=${key}`)), scope);
      await send(http(`/delete?key=${key}`, 'DELETE'));
    });
  }),
  httpProbe('POST /quorate.v1.KeyValueService/{method} (Put, Get)', large, async (scope) => {
    const [send, textKey] = [await scope.stage.sender(scope), scope.prefix];
    const call = (method: string, request: object) =>
      send(http(`/quorate.v1.KeyValueService/${method}`, 'POST', jsonBody(request), json));
    await repeat(rounds, async () => {
      await call('Put', { textKey, json: documentOf(scope.size) });
      assertWhole(await call('Get', { textKey }), scope);
    });
  }),
];

export const valueSuite: Suite = {
  grow: (stage) => stage.start(),
  probes: [...commands, ...clientCalls, ...requests],
};

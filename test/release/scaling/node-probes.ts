/** Operations on a cluster of real nodes, and on one ten times as large. */
import assert from 'node:assert/strict';
import { envelope } from '../../../src/server/api/request/envelopes.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { http } from '../limits/clients.ts';
import { assertCount, keysOf, repeat, tally } from './inputs.ts';
import {
  clientProbe,
  commandProbe,
  grpcProbe,
  httpProbe,
  type Probe,
  type Suite,
  sizeAt,
} from './probe.ts';

const nodes = { dimension: 'nodes', usual: 1 } as const;
/** One call takes too little time to measure. */
const rounds = 50;
const spread = { prefix: 'spread:', size: 1_000 };
const lastNode = (size: number) => new RegExp(`\\bn${size - 1}\\b`);

function command(name: string, args: readonly string[], expected: (size: number) => RegExp) {
  return commandProbe(name, nodes, async ({ quorate, size }) =>
    assert.match(await quorate(args), expected(size)),
  );
}

function route(path: string, expected: (size: number) => RegExp): Probe {
  return httpProbe(`GET ${path}`, nodes, async (scope) => {
    const send = await scope.stage.sender(scope);
    await repeat(rounds, async () =>
      assert.match(String(await send(http(path))), expected(scope.size)),
    );
  });
}

const commands = [
  command('status', ['status'], lastNode),
  command('ring', ['ring'], lastNode),
  commandProbe('ring (plans)', { ...nodes, calls: ['ChangeRing'] }, async ({ quorate, size }) => {
    const zones = Array.from({ length: size }, (_none, index) => `n${index}=zone${index % 3}`);
    assert.match(await quorate(['ring', 'zone', ...zones]), lastNode(size));
    if (size > 1) assert.match(await quorate(['ring', 'replicas', '2']), lastNode(size));
  }),
  command('locate', ['locate', 'key'], () => /n\d/),
  command('top', ['top', '--duration', '1s', '-o', 'json'], lastNode),
  commandProbe('export', nodes, async ({ quorate }) =>
    assertCount(await quorate(['export']), spread.prefix, spread.size),
  ),
];

const clientCalls = [
  clientProbe('connect', nodes, ({ connect }) =>
    repeat(5, async () => {
      const client = await connect();
      assert.equal(await client.get('ready'), 'yes');
      await client.close();
    }),
  ),
  clientProbe('putMany, getMany', nodes, async ({ client, prefix }) => {
    const keys = keysOf({ ...spread, prefix });
    await client.putMany(keys.map((key) => [key, key]));
    assert.deepEqual(await client.getMany(keys), keys);
  }),
  clientProbe('list, mirror', nodes, ({ client }) =>
    repeat(5, async () => {
      assert.equal(await tally(client.list({ prefix: spread.prefix })), spread.size);
      const mirror = client.mirror(spread.prefix);
      await mirror.ready;
      assert.equal(mirror.size, spread.size);
      mirror.close();
    }),
  ),
];

const requests = [
  grpcProbe('DescribeCluster, LocateKey', nodes, async (scope) => {
    const client = scope.stage.nodeClient(scope);
    await repeat(rounds, async () => {
      assert.equal((await client.describeCluster()).nodes.length, scope.size);
      assert.equal((await client.locate('key')).preferenceList.length, Math.min(scope.size, 3));
    });
  }),
  httpProbe('POST /quorate.v1.ClusterService/{method}', nodes, async (scope) => {
    const send = await scope.stage.sender(scope);
    const request = http(
      methods.describeCluster.path,
      'POST',
      Buffer.from('{}'),
      'application/json',
    );
    await repeat(rounds, async () =>
      assert.equal(JSON.parse(String(await send(request))).nodes.length, scope.size),
    );
  }),
  httpProbe('POST /quorate.v1.TrafficService/{method}', nodes, async (scope) => {
    const send = await scope.stage.sender(scope);
    const body = envelope(Buffer.from('{"duration":"1s"}'));
    const reports = await send(
      http(methods.sampleTraffic.path, 'POST', body, 'application/connect+json'),
    );
    assert.match(String(reports), lastNode(scope.size));
  }),
  route('/', () => /^All is well/),
  route('/dashboard/state', lastNode),
  route('/metrics', () => /^quorate_/m),
  route('/readyz', () => /./),
];

/** @param usual the number of nodes in the smaller cluster. */
export function nodeSuite(usual: number = nodes.usual): Suite {
  return {
    grow: async (stage, factor) => {
      await stage.start(sizeAt(usual, factor));
      await stage.load(stage.scope, keysOf(spread));
    },
    probes: [...commands, ...clientCalls, ...requests].map((probe) => ({ ...probe, usual })),
  };
}

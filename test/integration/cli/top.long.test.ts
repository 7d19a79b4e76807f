import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { clientCommands } from '../../../src/cli/commands/client-commands.ts';
import { QuorateClient } from '../../../src/client/index.ts';
import { dynamicMethods } from '../../../src/client/transport/dynamic-call.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { formatKey } from '../../../src/config/key-spelling.ts';
import type { TrafficCount, TrafficReport } from '../../../src/model/traffic.ts';
import { TrafficSampler } from '../../../src/server/traffic/traffic-sampler.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { hashOf } from '../../../src/tls/secret.ts';
import { runLine } from '../../support/cli/run-line.ts';
import { callInJson } from '../../support/client/call-rpc.ts';
import { CliProcess, startCluster, until } from '../../support/processes.ts';
import { SecureCluster } from '../../support/security/secure-cluster.ts';

const value = { kind: 'text', text: 'x' } as const;

/** Calls a method, and returns its first response. */
async function call(target: string, method: string, request: unknown): Promise<unknown> {
  const options = { target, timeoutMs: 10_000 };
  const name = dynamicMethods().findLast((each) => each.endsWith(`/${method}`)) ?? method;
  for await (const response of callInJson(name, request, options)) return response;
  return undefined;
}

/** Samples until a report has counted all `requests` that `load` makes. */
async function sampled(
  client: NodeClient,
  requests: number,
  load: () => Promise<void>,
): Promise<TrafficReport> {
  for await (const report of client.sampleTraffic({ durationMs: 20_000, limit: 20 })) {
    if (report.elapsedMs === 0) await load();
    else if (report.reads + report.writes >= requests) return report;
  }
  return assert.fail('some requests were not counted');
}

function rowsOf(counts: readonly TrafficCount[]): readonly string[] {
  return counts.map(({ name, reads, writes }) => `${formatKey(name)} ${reads} ${writes}`);
}

for (const workers of [0, 1]) {
  it(`counts every protocol by address on a node with ${workers} workers`, async (context) => {
    const cluster = await startCluster({ nodes: 2, args: [`--workers=${workers}`] });
    context.after(() => cluster.stop());
    const target = cluster.address('replica1');
    // A hedged read is a second request, and would be counted too.
    const typed = await QuorateClient.connect(`quorate://${target}?timeout=10s&hedging=false`);
    context.after(() => typed.close());
    const report = await sampled(cluster.client('replica0'), 20, async () => {
      await call(target, 'Get', { textKey: 'unary' });
      const { version } = (await call(target, 'Put', { textKey: 'unary', value: 'x' })) as {
        version: string;
      };
      await call(target, 'Expire', { textKey: 'unary', persist: true });
      await call(target, 'Delete', { textKey: 'unary' });
      await call(target, 'Increment', { textKey: 'unary' });
      const steps = [
        { textKey: 'unary', delete: true },
        { textKey: 'checked', ifAbsent: true },
      ];
      await call(target, 'Transact', { steps });
      await typed.put('pipeline', 'x');
      await typed.getMany(['pipeline', 'many']);
      await fetch(`http://${target}/v1/keys/http`, { method: 'PUT', body: 'x' });
      await fetch(`http://${target}/v1/keys/http`);
      const { lease } = (await call(target, 'Acquire', { name: 'job' })) as { lease: string };
      await call(target, 'Renew', { lease });
      await call(target, 'Release', { lease });
      await call(target, 'List', { prefix: 'cart:' });
      await call(target, 'Watch', { prefix: 'cart:' });
      await call(target, 'ExportEntries', {});
      const entries = ['many', 'import'].map((textKey) => ({ textKey, value: 'x', version }));
      await call(target, 'ImportEntries', { entries, asNew: true });
    });
    assert.deepEqual(rowsOf(report.keys), [
      'unary 1 5',
      'lock:job 0 3',
      'http 1 1',
      'many 1 1',
      'pipeline 1 1',
      'checked 1 0',
      'import 0 1',
    ]);
    assert.deepEqual(rowsOf(report.prefixes), ['cart: 2 0', ' 1 0']);
    assert.deepEqual(rowsOf(report.callers), ['127.0.0.1 8 12']);
  });
}

it('names callers by their token or certificate, and counts denied requests', async (context) => {
  const cluster = await SecureCluster.start(({ folder }) => {
    const usersFile = join(folder.path, 'users.txt');
    writeFileSync(usersFile, `user ada admin\nuser bob status sha256:${hashOf('token')}`);
    return { usersFile };
  });
  context.after(() => cluster.stop());
  const ada = cluster.client({ certificate: cluster.certificate('users/ada') });
  const { callers } = await sampled(ada, 3, async () => {
    await ada.put('key', value);
    for (const secret of ['token', 'wrong'])
      await assert.rejects(cluster.client({ certificate: cluster.authority, secret }).get('key'));
  });
  assert.deepEqual(rowsOf(callers), ['127.0.0.1 1 0', 'ada 0 1', 'bob 1 0']);
});

describe('quorate top', () => {
  let cluster: TestCluster;
  let server: string;
  const top = (words: string, at = server) =>
    runLine(clientCommands, `top ${words}`, { server: at });

  /** Makes a few requests as soon as the next sample has started. */
  function loadOnStart(context: TestContext): void {
    const { sampleTraffic } = NodeClient.prototype;
    async function* loading(this: NodeClient, ...args: Parameters<typeof sampleTraffic>) {
      for await (const report of sampleTraffic.apply(this, args)) {
        if (report.elapsedMs === 0) {
          const keys = ['<b>', '<b>', '\u001b[2J', Uint8Array.of(0xff)];
          await Promise.all([...keys.map((key) => this.get(key)), call(server, 'List', {})]);
        }
        yield report;
      }
    }
    context.mock.method(NodeClient.prototype, 'sampleTraffic', loading);
  }

  before(async () => {
    cluster = await TestCluster.start({ nodes: 3 });
    await cluster.kill('replica2');
    server = cluster.address('replica0');
  });
  after(() => cluster.stop());

  it('prints keys as text in every format, and warns of a missing node', async (context) => {
    loadOnStart(context);
    const table = await top('--duration 1s');
    assert.deepEqual(table.stdout.replace(/in \S+/, 'in 1s').split('\n'), [
      '5 reads and 0 writes in 1s on 2 of 3 nodes',
      '',
      'key           reads  writes  share',
      '<b>           2      0       40.0%',
      'hex:1b5b324a  1      0       20.0%',
      'hex:ff        1      0       20.0%',
      '',
      'prefix      reads  writes  share',
      '(all keys)  1      0       20.0%',
      '',
      'caller     reads  writes  share',
      '127.0.0.1  5      0       100.0%',
    ]);
    assert.match(table.stderr, /warning: replica2 is down or not responding/);
    assert.equal(table.code, 0);
    const raw = await top('--duration 1s --limit 1 -o raw');
    assert.equal(raw.stdout, 'key\t<b>\t2\t0\t0\nprefix\t\t1\t0\t0\ncaller\t127.0.0.1\t5\t0\t0');
    const { keys, missing } = JSON.parse((await top('--duration 1s --json')).stdout);
    assert.deepEqual(keys[1], { name: 'hex:1b5b324a', reads: 1, writes: 0, uncountedMax: 0 });
    assert.deepEqual(missing, [{ node: 'replica2', reason: 'unreachable' }]);
  });

  it('prints its counts and stops the nodes on Ctrl-C', async (context) => {
    const { mock } = context.mock.method(TrafficSampler.prototype, 'handle');
    const command = new CliProcess(['top', '--duration', '5m', '-s', server]);
    context.after(() => command.kill());
    await command.until('the second poll', () => mock.callCount() >= 4);
    command.signal('SIGINT');
    assert.equal((await command.exited).code, 0);
    assert.match(command.stdout, /^0 reads and 0 writes in/);
    const isIdle = (sampler: unknown) => !(sampler as TrafficSampler).isSampling;
    await until('no node samples', () => mock.calls.every((each) => isIdle(each.this)), 5_000);
  });

  it('rejects a duration or a limit that is out of bounds', async () => {
    await assert.rejects(top('--duration 6m'), /--duration must be from 1s to 5m, not 6m/);
    await assert.rejects(top('--limit 101'), /--limit must be a number from 1 to 100/);
    for (const request of [{ duration: '301s' }, { duration: '-1s' }, { limit: 101 }]) {
      const message = new RegExp(`^${Object.keys(request)} is .*: it must be`);
      const expected = { code: 'INVALID_ARGUMENT', message };
      await assert.rejects(call(server, 'SampleTraffic', request), expected);
    }
  });
});

import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { clientCommands } from '../../../src/cli/commands/client-commands.ts';
import type { QuorateClient } from '../../../src/client/quorate-client.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { runLine } from '../../support/cli/run-line.ts';
import { CliProcess, runCli, until } from '../../support/processes.ts';
import { putSampleLocks } from '../../support/workloads/sample-locks.ts';

describe('everyday commands', () => {
  let cluster: TestCluster;
  let client: QuorateClient;
  let server: string;
  before(async () => {
    cluster = await TestCluster.start({ nodes: 1 });
    client = await cluster.connect({ timeoutMs: 30_000 });
    server = cluster.address('replica0');
  });
  after(() => cluster.stop());

  const run = (line: string) => runLine(clientCommands, line, { server, timeout: '30s' });
  const output = async (line: string) => (await run(line)).stdout;
  const lock = (words: string, script: string) =>
    new CliProcess(['lock', ...words.split(' '), '-s', server, '--', 'sh', '-c', script]);

  it('use only the cluster that QUORATE_CLUSTER_ID names', async () => {
    const { clusterId } = JSON.parse(await output('status -o json'));
    for (const line of ['put pinned v', 'console', 'lock pinned --wait 0s -- true']) {
      const runWith = (id: string) =>
        runCli(line.split(' '), {
          input: 'put pinned v\n',
          env: { QUORATE_SERVER: server, QUORATE_CLUSTER_ID: id },
        });
      const refused = await runWith('0123456789abcdef');
      assert.equal(refused.code, 3, line);
      assert.match(refused.stderr, new RegExp(`${clusterId}.*0123456789abcdef`));
      if (line !== 'console') assert.match(refused.stderr, /check --cluster-id/, line);
      assert.equal(await client.get('pinned'), undefined);
      assert.equal((await runWith(clusterId)).code, 0, line);
      await client.delete('pinned');
    }
  });

  for (const type of ['text/plain', 'application/json', 'application/octet-stream']) {
    it(`sets and removes the TTL of ${type} without changing a byte`, async () => {
      const body = '{"id": 12345678901234567890, "price": 1.10}';
      const url = `http://${server}/v1/keys/${type}`;
      await fetch(url, { method: 'PUT', headers: { 'content-type': type }, body });
      assert.equal(await output(`expire ${type} 1h`), 'expires in 1h');
      const seconds = Number(await output(`ttl ${type} -o raw`));
      assert.ok(seconds > 3_500 && seconds <= 3_601, String(seconds));
      const stored = await fetch(url);
      assert.equal(await stored.text(), body);
      assert.ok(stored.headers.get('content-type')?.startsWith(type));
      const { expireTime } = JSON.parse(await output(`ttl ${type} --json`));
      assert.equal(stored.headers.get('quorate-expire-time'), expireTime);
      await run(`expire ${type} never`);
      assert.equal(await output(`ttl ${type}`), 'never expires');
    });
  }

  it('exits with 1 for the TTL of an absent key', async () => {
    for (const line of ['expire absent 1m', 'ttl absent']) assert.equal((await run(line)).code, 1);
  });

  it('counts across pages, and deletes exactly the keys under a prefix', async () => {
    await Promise.all(Array.from({ length: 5_001 }, (_, index) => client.put(`n:${index}`, '')));
    assert.equal(
      await output('delete --prefix n:500 --dry-run'),
      'n:500\nn:5000\nwould delete 2 keys',
    );
    assert.equal(await output('delete n:1 n:x --dry-run'), 'n:1\nwould delete 1 key');
    await assert.rejects(run('delete n:*'), /not a wildcard/);
    await assert.rejects(run('delete --prefix='), /cannot be empty/);
    assert.equal(await output('list n: --count'), '5001');
    assert.equal(await output('delete --prefix n:12 --json'), '{"count":111,"dryRun":false}');
    await run('delete n:1 n:2');
    assert.equal(await output('list n: --count --json'), '{"count":4888}');
  });

  it('deletes a prefix without a call for each key', async (context) => {
    const keys = [
      Buffer.from('bin:\xff', 'latin1'),
      ...Array.from({ length: 600 }, (_, n) => `bin:${n}`),
    ];
    await Promise.all(keys.map((key) => client.put(key, '')));
    const unary = context.mock.method(NodeClient.prototype, 'call');
    assert.equal(await output('delete --prefix bin:'), 'deleted 601 keys');
    assert.equal(unary.mock.callCount(), 0);
    assert.equal(await output('list bin: --count'), '0');
  });

  it('stores a dash as the value in a console', async () => {
    await runLine(clientCommands, 'put dash -', { server }, true);
    assert.equal(await client.get('dash'), '-');
  });

  it('waits for a lock, passes a greater fencing token, and returns the exit code', async () => {
    const [earlier, waiter] = await client.lock('job', async ({ token }) => {
      const waiting = lock('job', 'printf %s "$QUORATE_FENCING_TOKEN"; exit 42');
      const impatient = lock('job --wait 200ms', 'echo ran');
      assert.equal((await impatient.exited).code, 3);
      assert.equal(impatient.stdout + waiting.stdout, '');
      return [token, waiting] as const;
    });
    assert.equal((await waiter.exited).code, 42);
    assert.ok(waiter.stdout > earlier);
    assert.equal(await client.get('lock:job'), undefined);
  });

  it('lists the holder and the waiter of a lock', async () => {
    const listed = async () => JSON.parse(await output('locks busy -o json')).locks;
    let waiter: Promise<void> | undefined;
    await client.lock('busy', { ttlMs: 60_000 }, async () => {
      waiter = (await cluster.connect()).lock('busy', () => undefined);
      await until('the waiter is listed', async () => (await listed())[0].waiters === 1);
      const [{ holder, ttlMs, expireTime, ...rest }] = await listed();
      assert.deepEqual(rest, { kind: 'lock', name: 'busy', state: 'held', waiters: 1 });
      assert.deepEqual({ holder }, await client.get('lock:busy'));
      assert.ok(ttlMs > 0 && Date.parse(expireTime) > Date.now());
    });
    await waiter;
    await until('the lock is free', async () => (await listed()).length === 0);
  });

  it('lists free, foreign and unprintable locks, and reports truncation', async () => {
    await putSampleLocks(client);
    const lines = (await output('locks job -o raw')).replace(/\t[\d.]+m\t/g, '\t10m\t');
    assert.deepEqual(lines.split('\n'), [
      'lock\tjob-free\t(free)\t-\t1',
      'lock\tjob-note\t(foreign)\tnever\t0',
      'lock\tjob<b>\t<img src=x>\t10m\t1',
      'lock\thex:6a6f62ff\thex:1b5b324ac29b\t10m\t0',
      'election\tjob\tdb1:7\t10m\tunknown',
    ]);
    assert.doesNotMatch(await output('locks hex:6a6f62ff -o json'), /\p{Cc}|job/u);
    const { stdout, stderr } = await run('locks job --limit 1 -o json');
    const { locks, truncated } = JSON.parse(stdout);
    assert.deepEqual([locks.length, truncated], [2, true]);
    assert.match(stderr, /^.*the list of locks is truncated.*$/);
  });

  it('forwards SIGTERM and releases the lock', async () => {
    const holder = lock('stopped', 'echo started; sleep 60');
    await holder.until('the command starts', () => holder.stdout !== '');
    holder.signal('SIGTERM');
    assert.equal((await holder.exited).code, 143);
    assert.equal(await client.get('lock:stopped'), undefined);
  });

  it('kills the command and its children when the lock is lost', async () => {
    const holder = lock(
      'lost --ttl 4s',
      'trap "" TERM; echo started; (sleep 30; echo survived) & wait',
    );
    await holder.until('the command starts', () => holder.stdout !== '');
    await client.delete('lock:lost');
    assert.equal((await holder.exited).code, 5);
    assert.equal(holder.stdout, 'started\n');
  });
});

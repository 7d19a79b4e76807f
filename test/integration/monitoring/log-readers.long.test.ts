import assert from 'node:assert/strict';
import { it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import {
  freePorts,
  isRunning,
  startNode,
  temporaryFolder,
  until,
  writeReplicas,
} from '../../support/processes.ts';

/** Starts a node with a worker, stops reading its log, and makes it log `events` audit events of 2 kB. */
async function startUnread(context: TestContext, events: number) {
  const folder = temporaryFolder();
  const [port = 0] = await freePorts(1);
  const node = await startNode({
    ...{ name: 'replica0', port, replicasFile: writeReplicas(folder.path, [port]) },
    args: ['--audit-writes=*', '--workers=1'],
  });
  const client = new NodeClient(`127.0.0.1:${port}`);
  context.after(async () => {
    client.close();
    node.resumeLog();
    await node.kill();
    folder.remove();
  });
  node.pauseLog();
  // JSON escapes each quote, which doubles the size of the event.
  const put = () => client.put('"'.repeat(1_000), { kind: 'text', text: '1' });
  for (let sent = 0; sent < events; sent += 100)
    await Promise.all(Array.from({ length: 100 }, put));
  const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  client.close();
  return {
    node,
    port,
    dropped: Number(/^quorate_log_lines_dropped_total (\d+)/m.exec(metrics)?.[1]),
  };
}

it('a node whose log reader pauses keeps serving, and logs or counts every event', async (context) => {
  const events = 5_000;
  const { node, port, dropped } = await startUnread(context, events);
  assert.ok(dropped > 0, `the metric is ${dropped}`);
  node.signal('SIGTERM');
  const isClosed = () =>
    fetch(`http://127.0.0.1:${port}/metrics`).then(
      () => false,
      () => true,
    );
  await until('the node has closed its port', isClosed);
  // The reader stays away for longer than an immediate exit would wait.
  await sleep(1_500);
  node.resumeLog();
  assert.deepEqual(await node.exited, { code: 0, signal: null });

  const lines: { level: string; event: string; data?: { lines?: number } }[] = node.stderr
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
  const warnings = lines.filter(({ event }) => event.startsWith('log lines were dropped'));
  assert.deepEqual(
    warnings.map(({ level, data }) => [level, data?.lines]),
    [['warn', dropped]],
  );
  assert.equal(lines.filter(({ event }) => event === 'audit').length + dropped, events);
  assert.equal(lines.at(-1)?.event, 'stopped');
});

it('a second signal ends a node whose log is never read, after its worker has exited', async (context) => {
  const { node } = await startUnread(context, 300);
  node.signal('SIGTERM');
  // A worker that shared the node's stderr would make it blocking on exit.
  await sleep(1_000);
  node.signal('SIGTERM');
  await until('the node has exited', () => !isRunning(node.pid), 5_000);
  assert.deepEqual(await node.exited, { code: 143, signal: null });
});

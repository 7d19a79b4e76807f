import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import type { NodeClient } from '../../../src/client/transport/node-client.ts';
import { isLong } from '../../support/long-suite.ts';
import { RawRpc } from '../../support/network/raw-rpc.ts';
import { startCluster, until } from '../../support/processes.ts';

describe('SIGTERM to one node under load', () => {
  it('drains it with exit code 0, and every call succeeds within one retry on another node', async (t) => {
    const cluster = await startCluster();
    try {
      const leaving = cluster.client('replica0');
      const staying = cluster.client('replica2');
      const failures: string[] = [];
      let calls = 0;
      let retries = 0;
      let isOver = false;
      const worker = async (index: number) => {
        for (let round = index; !isOver; round += 16) {
          calls++;
          try {
            await call(leaving, round);
          } catch {
            retries++;
            await call(staying, round).catch((error: unknown) => {
              failures.push(String(QuorateError.from(error).message));
            });
          }
        }
      };
      const load = Array.from({ length: 16 }, (_, index) => worker(index));
      await sleep(1_000);
      const startMs = performance.now();
      const exit = await cluster.stopNode('replica0');
      const tookMs = performance.now() - startMs;
      await sleep(500);
      isOver = true;
      await Promise.all(load);
      t.diagnostic(`${calls} calls, ${retries} retried, stopped in ${Math.round(tookMs)} ms`);
      assert.deepEqual(exit, { code: 0, signal: null });
      if (isLong) assert.ok(tookMs < 10_000);
      assert.deepEqual(failures, []);
      assert.ok(retries > 0, 'the node left while calls were on their way');
    } finally {
      await cluster.stop();
    }
  });
});

describe('SIGTERM to a node whose health is watched', () => {
  it('ends the watch after the grace period', async () => {
    const cluster = await startCluster({ nodes: 1 });
    const raw = new RawRpc(cluster.address('replica0'));
    try {
      const watching = raw.stream('/grpc.health.v1.Health/Watch', Buffer.alloc(0));
      await watching.opened;
      const startMs = performance.now();
      assert.deepEqual(await cluster.stopNode('replica0'), { code: 0, signal: null });
      const tookMs = performance.now() - startMs;
      if (isLong) assert.ok(tookMs < 6_500, `${tookMs} ms`);
      assert.equal(await watching.code, 14);
    } finally {
      raw.close();
      await cluster.stop();
    }
  });
});

describe('SIGTERM to a node with a request in flight', () => {
  it('lets the request complete without logging an error', async () => {
    const cluster = await startCluster({ nodes: 1, isDurable: true });
    const [host = '', port] = cluster.address('replica0').split(':');
    const dial = () => connect({ host, port: Number(port) }).on('error', () => undefined);
    try {
      const asking = dial();
      asking.write('GET /metrics HTTP/1.1\r\nHost: 127.0.0.1\r\n');
      await once(asking, 'connect');
      // Connections are accepted in order, so this response proves the earlier one was accepted.
      await fetch(`http://${host}:${port}/healthz`).then((answer) => answer.text());
      const node = cluster.node('replica0');
      node.signal('SIGTERM');
      await until('nobody else is let in', async () => {
        const late = dial().end().resume();
        await new Promise((resolve) => late.on('close', resolve));
        return late.errored !== null;
      });
      asking.write('\r\n');
      assert.match(await text(asking), /^HTTP\/1.1 200 /);
      assert.deepEqual(await node.exited, { code: 0, signal: null });
      assert.doesNotMatch(node.stdout + node.stderr, /"level":"error"/);
    } finally {
      await cluster.stop();
    }
  });
});

async function call(client: NodeClient, round: number): Promise<void> {
  const key = round % 256;
  if (round % 2 === 0) await client.put(key, { kind: 'text', text: `${round}` });
  else await client.get(key);
}

import assert from 'node:assert/strict';
import dns from 'node:dns/promises';
import { syncBuiltinESMExports } from 'node:module';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Logger, silentLogger } from '../../../../src/runtime/logger.ts';
import { QuorateNode } from '../../../../src/server/node/quorate-node.ts';
import { freePorts, until } from '../../../support/processes.ts';

it('nodes log an unknown peer name, and connect although lookups outlast the handshake timeout', {
  timeout: 60_000,
}, async (context) => {
  let isPublished = false;
  context.mock.method(dns, 'lookup', async () => {
    if (!isPublished) throw Object.assign(new Error(), { code: 'ENOTFOUND' });
    return await sleep(2_200, [{ address: '127.0.0.1', family: 4 }], { ref: false });
  });
  syncBuiltinESMExports();
  const reasons: string[] = [];
  const logger: Logger = {
    ...silentLogger,
    warn: (event, data) => reasons.push(`${event}: ${data?.['reason']}`),
  };
  const replicas = (await freePorts(3)).map((port, index) => ({
    name: `n${index}`,
    host: `db${index}.test`,
    port,
  }));
  const nodes = await Promise.all(
    replicas.map(({ name }) =>
      QuorateNode.open({ logger }, { node: name, replicas, host: '127.0.0.1', mode: 'BOTH' }),
    ),
  );
  context.after(() => Promise.all(nodes.map((node) => node.kill())));
  const started = Promise.all(nodes.map((node) => node.start()));
  const expected = 'cannot connect to peer: DNS lookup of db1.test failed: unknown host';
  await until(
    () => reasons.join('\n'),
    () => reasons.includes(expected),
  );
  isPublished = true;
  await started;
  await until('the peer is live', () => nodes[0]?.isLive('n1') === true);
  assert.ok(
    reasons.filter((reason) => reason === expected).length <= 2,
    'each of its peers logs once',
  );
});

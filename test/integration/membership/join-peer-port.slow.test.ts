/** Joining through a node whose peer port is set in the replicas file. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { it } from 'node:test';
import { silentLogger } from '../../../src/runtime/logger.ts';
import type { QuorateNodeOptions } from '../../../src/server/node/node-options.ts';
import { QuorateNode } from '../../../src/server/node/quorate-node.ts';
import { freePorts, temporaryFolder } from '../../support/processes.ts';

const host = '127.0.0.1';

it('joins through the peer port that the replicas file gives the seed', async (context) => {
  const folder = temporaryFolder();
  const running: QuorateNode[] = [];
  context.after(async () => {
    await Promise.all(running.map((node) => node.stop()));
    folder.remove();
  });
  const [seedPort = 0, peerPort = 0, port = 0] = await freePorts(3);
  const replicas = [{ name: 'seed', host, port: seedPort, peerPort }];
  const start = async (node: string, options: Partial<QuorateNodeOptions> = {}) => {
    const opened = await QuorateNode.open(
      { logger: silentLogger },
      { node, replicas, mode: 'BOTH', dataDirectory: join(folder.path, node), ...options },
    );
    running.push(opened);
    await opened.start();
    return opened;
  };

  await start('seed');
  const added = await start('added', { join: `${host}:${seedPort}`, port });
  assert.equal(added.address, `${host}:${port}`);
});

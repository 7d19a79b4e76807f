import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { after, it } from 'node:test';
import { silentLogger } from '../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { peerOf } from '../../../../src/server/api/request/peer-of.ts';
import { ClientProofs } from '../../../../src/server/api/workers/client-proofs.ts';
import { WorkerProcess } from '../../../../src/server/api/workers/worker-process.ts';
import { freePorts, until } from '../../../support/processes.ts';

const proofOf = (problem: string) => ({ name: undefined, problem });

it('a client that reuses a port does not inherit the previous identity', async () => {
  const server = createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const clients: Socket[] = [];
  // An ephemeral port could be shared with another connection, and then cannot be bound again.
  const [localPort] = await freePorts(1);
  const accept = async () => {
    const client = connect({ port, host: '127.0.0.1', localPort });
    clients.push(client.on('error', () => undefined));
    const [[socket]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
    return { client, socket: socket as Socket };
  };
  const proofs = new ClientProofs();
  const components = { clock: new SystemClock(), logger: silentLogger, methods: new Map(), proofs };
  const tunnel = { port, secret: '' };
  const worker = new WorkerProcess(
    components,
    { paths: [], tunnel, tls: undefined, responseBytesMax: 1e8 },
    () => undefined,
  );
  after(() => {
    worker.kill();
    for (const client of clients) client.destroy();
    server.close();
  });
  await worker.begun;

  const first = await accept();
  const peer = peerOf(first.socket);
  worker.take(first.socket, 1, '');
  worker.prove(1, proofOf('ann'));
  assert.deepEqual(proofs.of(peer), proofOf('ann'));
  first.client.resetAndDestroy();
  await once(first.client, 'close');
  const second = await accept();
  assert.equal(peerOf(second.socket), peer);
  worker.take(second.socket, 2, '');
  assert.equal(proofs.of(peer), undefined, 'it has proven nothing');
  worker.prove(2, proofOf('bob'));
  await until('the worker says that the first one is gone', () => worker.connections === 1);
  assert.deepEqual(proofs.of(peer), proofOf('bob'));
});

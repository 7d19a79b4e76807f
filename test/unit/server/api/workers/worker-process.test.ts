import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { it } from 'node:test';
import { silentLogger } from '../../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { WorkerProcess } from '../../../../../src/server/api/workers/worker-process.ts';
import { until } from '../../../../support/processes.ts';

const components = { clock: new SystemClock(), logger: silentLogger, methods: new Map() };
const tunnel = { port: 0, secret: '' };
const startup = { workerId: 0, paths: [], tunnel, tls: undefined, responseBytesMax: 1e8 };

it('the tunnels of a connection share one handle, from before its frame until it closes', async (context) => {
  const worker = new WorkerProcess(components, startup, () => undefined);
  const server = createServer({ pauseOnConnect: true }, (socket) => worker.take(socket, ''));
  context.after(() => {
    worker.kill();
    server.close();
  });
  await Promise.all([once(server.listen(0, '127.0.0.1'), 'listening'), worker.begun]);
  const open = () => connect((server.address() as AddressInfo).port, '127.0.0.1');

  const info = { id: 0, peer: '127.0.0.1:1', proof: undefined };
  const early = worker.connectionFor(info) ?? assert.fail();
  const client = open().on('error', () => undefined);
  client.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
  await once(client, 'data');
  assert.equal(worker.connectionFor(info), early);
  assert.notEqual(worker.connectionFor({ ...info, id: 1 }), early);

  const silent = open();
  await until('both sockets are counted', () => worker.sockets === 2);
  early.close();
  await until('the worker has closed it', () => early.isClosed && worker.sockets === 1);
  assert.equal(worker.connectionFor(info), undefined, 'a late tunnel is refused');
  silent.destroy();
  await until('a socket that was never served is released', () => worker.sockets === 0);
});

it('ignores the messages that Node.js sends from a worker under --watch', async (context) => {
  context.mock.property(process, 'env', { ...process.env, WATCH_REPORT_DEPENDENCIES: '1' });
  const warn = context.mock.fn();
  const worker = new WorkerProcess(
    { ...components, logger: { ...silentLogger, warn } },
    startup,
    () => undefined,
  );
  context.after(() => worker.kill());
  await worker.begun;
  assert.deepEqual([worker.isReady, warn.mock.callCount()], [true, 0]);
});

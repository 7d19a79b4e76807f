/** Connections that have the same remote address and port keep their own identities. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { gzipSync } from 'node:zlib';
import { JoinRequest, PeerServiceService } from '../../../generated/quorate/internal/v1/peer.ts';
import {
  GetRequest,
  ListRequest,
  PipelineRequest,
  PipelineResponse,
} from '../../../generated/quorate/v1/key_value.ts';
import { peerPortOf } from '../../../src/model/node-address.ts';
import { readTextFile } from '../../../src/runtime/text-file.ts';
import { envelope, headBytes } from '../../../src/server/api/request/envelopes.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { startSharedPortProxy } from '../../support/network/shared-port-proxy.ts';
import { until } from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';
import { SecureCluster } from '../../support/security/secure-cluster.ts';

const users = 'role carts read cart:\nuser ops admin\nuser ada carts\n';
let cluster: SecureCluster;
let usersFile: string;

before(async () => {
  cluster = await SecureCluster.start(
    ({ folder }) => {
      usersFile = join(folder.path, 'users.txt');
      writeFileSync(usersFile, users);
      return { usersFile, host: '0.0.0.0' };
    },
    ['ops', 'ada'],
  );
  const ops = cluster.client({ certificate: cluster.certificate('users/ops') });
  await ops.put('payroll', { kind: 'text', text: 'private' });
});
after(() => cluster.stop());

const ignore = () => undefined;

/** @param holder such as `users/ops`; without it, the client presents no certificate. */
function tlsOf(holder?: string) {
  const pem = holder && readTextFile(cluster.certificate(holder));
  return { ca: readTextFile(cluster.authority), ...(pem && { key: pem, cert: pem }) };
}

async function proxyTo(context: TestContext, port: number) {
  const proxy = await startSharedPortProxy(port);
  context.after(proxy.close);
  return proxy;
}

/** Opens one HTTP/2 connection, and never reconnects. */
async function openHttp2(address: string, holder?: string) {
  const session = connectHttp2(`https://${address}`, tlsOf(holder)).on('error', ignore);
  await once(session, 'remoteSettings');
  /** `status` is the gRPC status, or else the HTTP status. */
  const send = (headers: Record<string, string>, body?: Uint8Array) =>
    new Promise<{ status: number; body: Buffer }>((resolve, reject) => {
      let status = 0;
      const chunks: Buffer[] = [];
      const note = (all: Record<string, unknown>) => {
        status = Number(all['grpc-status'] ?? all[':status']);
      };
      const stream = session.request(headers).on('response', note).on('trailers', note);
      stream
        .on('error', reject)
        .on('close', () => resolve({ status, body: Buffer.concat(chunks) }));
      stream.on('data', (chunk: Buffer) => chunks.push(chunk)).end(body);
    });
  const call = (path: string, message: Uint8Array, isCompressed = false) => {
    const body = Buffer.from(envelope(isCompressed ? gzipSync(message) : Buffer.from(message)));
    body[0] = Number(isCompressed);
    const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
    return send({ ...headers, 'grpc-encoding': isCompressed ? 'gzip' : 'identity' }, body);
  };
  return { session, send, call };
}

/** The outcome of a read of `payroll` on each path by which an HTTP/2 request reaches the handlers. */
async function readOverHttp2({ send, call }: Awaited<ReturnType<typeof openHttp2>>) {
  const value = GetRequest.fromPartial({ keyForm: { $case: 'textKey', value: 'payroll' } });
  const get = GetRequest.encode(value).finish();
  const list = ListRequest.fromPartial({ keys: { $case: 'prefix', value: 'payroll' } });
  const calls = PipelineRequest.fromPartial({
    calls: [{ id: 1, request: { $case: 'get', value } }],
  });
  const { body } = await call(methods.pipeline.path, PipelineRequest.encode(calls).finish());
  const { answer } = PipelineResponse.decode(body.subarray(headBytes)).answers[0] ?? assert.fail();
  return {
    fastPath: (await call(methods.get.path, get)).status,
    library: (await call(methods.get.path, get, true)).status,
    stream: (await call(methods.list.path, ListRequest.encode(list).finish())).status,
    pipeline: answer?.$case === 'error' ? answer.value.code : 0,
    http: (await send({ ':path': '/v1/keys/payroll' })).status,
  };
}

const outcomes = {
  'users/ops': { fastPath: 0, library: 0, stream: 0, pipeline: 0, http: 200 },
  'users/ada': { fastPath: 7, library: 7, stream: 7, pipeline: 7, http: 403 },
  '': { fastPath: 16, library: 16, stream: 16, pipeline: 16, http: 401 },
};
const holders = ['users/ops', 'users/ada', ''] as const;

/** Opens one HTTP/1.1 connection. `get` fails if the connection has been replaced. */
function openHttp1(address: string, holder: string) {
  const agent = new Agent({ keepAlive: true, maxSockets: 1, ...tlsOf(holder) });
  let isFirst = true;
  const get = async (): Promise<number> => {
    const sent = request(`https://${address}/v1/keys/payroll`, { agent }).end();
    const [response] = await once(sent, 'response');
    await once(response.resume(), 'end');
    assert.equal(sent.reusedSocket, !isFirst);
    isFirst = false;
    return response.statusCode;
  };
  return { get, close: () => agent.destroy() };
}

for (const [index, setting] of ['with a worker', 'without a worker'].entries()) {
  describe(`the client port of a node ${setting}`, { skip: skipWithoutLinux }, () => {
    const port = () => cluster.nodes[index]?.port ?? assert.fail();

    for (const order of [holders, holders.toReversed()]) {
      it(`serves each connection as itself, opened in the order ${JSON.stringify(order)}`, async (context) => {
        const proxy = await proxyTo(context, port());
        const open = [];
        for (const holder of order) {
          const http1 = openHttp1(proxy.address, holder);
          await http1.get();
          open.push({ holder, http1, http2: await openHttp2(proxy.address, holder) });
        }
        while (open.length > 0) {
          for (const { holder, http1, http2 } of open) {
            assert.deepEqual(await readOverHttp2(http2), outcomes[holder], holder);
            assert.equal(await http1.get(), outcomes[holder].http, holder);
          }
          const newest = open.pop();
          newest?.http1.close();
          newest?.http2.session.close();
          await until('they have closed', () => proxy.openConnections() === 2 * open.length);
        }
      });
    }

    it('drains only the connection whose certificate is revoked', async (context) => {
      const { address } = await proxyTo(context, port());
      const name = `temp${index}`;
      const nowMs = Date.now();
      cluster.issue('user', name, { fromMs: nowMs - 60_000, untilMs: nowMs + 86_400_000 });
      writeFileSync(usersFile, `${users}user ${name} admin\n`);
      const revoked = await openHttp2(address, `users/${name}`);
      const isAllowed = async () =>
        (await revoked.send({ ':path': '/v1/keys/payroll' })).status === 200;
      await until('the user exists', isAllowed);
      const ops = await openHttp2(address, 'users/ops');
      writeFileSync(usersFile, `${users}#!revoke user ${name} ${new Date().toISOString()}\n`);
      await until('the connection is drained', () => revoked.session.closed);
      assert.deepEqual(await readOverHttp2(ops), outcomes['users/ops']);
    });
  });
}

it('the peer port audits a join under the certificate of its own connection', {
  skip: skipWithoutLinux,
}, async (context) => {
  const proxy = await proxyTo(context, peerPortOf(cluster.nodes[0] ?? assert.fail()));
  const first = await openHttp2(proxy.address, 'nodes/replica1');
  const second = await openHttp2(proxy.address, 'nodes/replica2');
  const join = JoinRequest.encode(JoinRequest.fromPartial({ node: 'newcomer' })).finish();
  const joinAs = async ({ call }: typeof first) => {
    assert.equal((await call(PeerServiceService.join.path, join)).status, 0);
    return cluster.log.findLast((line) => line.includes('"method":"Join"')) ?? '';
  };
  assert.match(await joinAs(first), new RegExp(`node/replica1","peer":"${proxy.source}"`));
  first.session.close();
  await until('it has closed', () => proxy.openConnections() === 1);
  assert.match(await joinAs(second), /node\/replica2"/);
});

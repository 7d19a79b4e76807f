/** Peer port authentication: only nodes may connect, each under the name in its certificate. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { after, before, describe, it } from 'node:test';
import { ChannelCredentials } from '@grpc/grpc-js';
import { peerPortOf } from '../../../src/model/node-address.ts';
import { readTextFile } from '../../../src/runtime/text-file.ts';
import { peerAlpn, peerPreface } from '../../../src/server/api/detect-protocol.ts';
import type { ResponseFrame } from '../../../src/server/peers/codecs/frames.ts';
import { GrpcDialer } from '../../../src/server/peers/transport/peer-stream.ts';
import { connectWithTls } from '../../../src/tls/proof.ts';
import { SecureCredentials } from '../../../src/tls/secure-credentials.ts';
import { parseIdentity } from '../../../src/tls/tls-identity.ts';
import { clusterName, SecureCluster } from '../../support/security/secure-cluster.ts';
import { dataOf, helloOf } from '../../unit/server/peers/fake-streams.ts';

describe('the peer port', () => {
  let cluster: SecureCluster;
  before(async () => {
    cluster = await SecureCluster.start(undefined, ['ada', 'replica1']);
    cluster.makeCertificates('foreign', clusterName);
    cluster.makeCertificates('other-name', 'bakery');
  });
  after(() => cluster.stop());

  const comingWith = (path: string) => {
    const identity = parseIdentity(readTextFile(path), path);
    return new SecureCredentials(async (socket) => ({
      socket: await connectWithTls(socket, identity, () => undefined),
      secure: true,
    }));
  };
  /** Sends a hello with an unknown data id. If accepted, it would lock out the real node. */
  const sayHello = (credentials: ChannelCredentials, node: string) =>
    new Promise<{ frames: readonly ResponseFrame[]; reason: string }>((resolve) => {
      const [target] = cluster.nodes;
      assert.ok(target !== undefined);
      const frames: ResponseFrame[] = [];
      const channel = new GrpcDialer(() => `127.0.0.1:${peerPortOf(target)}`, credentials).dial({
        onFrame: (frame) => frames.push(frame),
        onDrain: () => undefined,
        onClosed: (reason) => resolve({ frames, reason }),
      });
      const hello = helloOf(node, { clusterName, data: dataOf('false', { marks: [2n ** 63n] }) });
      channel.send({ kind: 'hello', hello, stream: 1n });
      channel.send({ kind: 'confirm', stream: 1n });
    });

  /** Whether the port responds to the preface of a socket link. */
  const opensSocketLink = async (path: string | undefined) => {
    const plain = connect(peerPortOf(cluster.nodes[0] ?? assert.fail()), '127.0.0.1');
    await once(plain, 'connect');
    const identity = path === undefined ? undefined : parseIdentity(readTextFile(path), path);
    const socket = identity
      ? await connectWithTls(plain, identity, () => undefined, '', [peerAlpn])
      : plain;
    socket.on('error', () => undefined).write(peerPreface);
    return new Promise<boolean>((resolve) => {
      socket.on('data', () => resolve(true)).on('close', () => resolve(false));
    }).finally(() => socket.destroy());
  };

  it('serves socket links to nodes', async () => {
    assert.equal(await opensSocketLink(cluster.certificate('nodes/replica1')), true);
  });

  const strangers = {
    'without TLS': () => undefined,
    'without a certificate': () => cluster.authority,
    'who is a user called like a node': () => cluster.certificate('users/replica1'),
    'with the certificate of another authority': () =>
      cluster.certificate('nodes/replica1', 'foreign'),
  };
  for (const [who, certificate] of Object.entries(strangers)) {
    it(`rejects a caller ${who}, on both transports`, async () => {
      const path = certificate();
      const credentials =
        path === undefined ? ChannelCredentials.createInsecure() : comingWith(path);
      const { frames } = await sayHello(credentials, 'replica1');
      assert.deepEqual(frames, []);
      assert.equal(await opensSocketLink(path), false);
    });
  }

  it('rejects a node that presents the certificate of another node', async () => {
    const credentials = comingWith(cluster.certificate('nodes/replica1'));
    const { frames } = await sayHello(credentials, 'replica2');
    assert.deepEqual(frames, [
      {
        kind: 'refusal',
        refusal: {
          reason: 'protocol',
          message:
            'replica2 presented the certificate of replica1: each node needs its own certificate',
        },
      },
    ]);
  });

  it('keeps serving cluster members after rejecting callers', async () => {
    const client = cluster.client({ certificate: cluster.certificate('users/ada') });
    await client.put('key', { kind: 'text', text: 'value' }, { consistency: 'ALL' });
    assert.equal((await client.get('key', { consistency: 'ALL' })).value?.kind, 'text');
    const refused = cluster.log.filter((line) => line.startsWith('audit') && /Connect/.test(line));
    // Each rejection is logged once, however often the caller retries.
    assert.equal(refused.length, 3, refused.join('\n'));
  });
});

describe('a cluster whose certificates expired while it was stopped', () => {
  it('starts, explains the fix, and serves clients after renewal', async () => {
    const dayMs = 86_400_000;
    const cluster = await SecureCluster.start(undefined, ['ada'], 400 * dayMs);
    try {
      const certificate = cluster.certificate('users/ada');
      assert.match(cluster.log.join('\n'), /replica0 has expired, .* run quorate certificates/);
      const refused = { code: 'CONNECTION_FAILED', message: /replica0 has expired: renew it/ };
      await assert.rejects(cluster.client({ certificate }).connect(), refused);
      cluster.makeCertificates('certificates', clusterName);
      await new Promise((resolve) => setTimeout(resolve, 1_100));
      await cluster.client({ certificate }).put('key', { kind: 'text', text: 'value' });
    } finally {
      await cluster.stop();
    }
  });
});

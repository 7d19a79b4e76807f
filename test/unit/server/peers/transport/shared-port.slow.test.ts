/** Nodes whose peer links use the client port. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { JoinRequest } from '../../../../../generated/quorate/internal/v1/peer.ts';
import { QuorateClient } from '../../../../../src/client/index.ts';
import { channelCredentials } from '../../../../../src/client/transport/credentials.ts';
import { parseReplicas } from '../../../../../src/config/replicas-file.ts';
import { GrpcDialer, requestJoin } from '../../../../../src/server/peers/transport/peer-stream.ts';
import { SecureCluster } from '../../../../support/security/secure-cluster.ts';

describe('nodes whose peer port is their client port', () => {
  let cluster: SecureCluster;
  let target: string;
  before(async () => {
    cluster = await SecureCluster.start(({ nodes }) => {
      const lines = nodes.map(({ name, host, port }) => `${name} ${host} ${port} ${port}`);
      return { replicas: parseReplicas(lines.join('\n'), 'replicas.txt') };
    });
    target = `127.0.0.1:${cluster.nodes[0]?.port}`;
  });
  after(() => cluster.stop());

  it('replicate writes', async (context) => {
    const client = await QuorateClient.connect(`quorate://${target}?consistency=all&timeout=20s`, {
      certificate: cluster.authority,
    });
    context.after(() => client.close());
    await client.put('key', 'x');
    assert.equal(await client.get('key'), 'x');
  });

  it('deny the peer service to callers without a node certificate', async () => {
    for (const certificate of [cluster.certificate('users/ada'), cluster.authority, undefined]) {
      const credentials = channelCredentials({ certificate }, assert.fail);
      const denial = certificate === undefined ? /requires TLS/ : /requires a node certificate/;
      const reason = await new Promise<string>((onClosed) => {
        new GrpcDialer(() => target, credentials).dial({
          onFrame: () => assert.fail(),
          onDrain: () => undefined,
          onClosed,
        });
      });
      assert.match(reason, denial);
      const join = { request: JoinRequest.create(), deadline: Date.now() + 20_000 };
      await assert.rejects(requestJoin(target, join, credentials), denial);
    }
  });
});

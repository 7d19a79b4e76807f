/** Opt-ins for deployments of the first release: one port per node, and number keys in listings. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { JoinRequest } from '../../../../generated/quorate/internal/v1/peer.ts';
import { QuorateClient } from '../../../../src/client/index.ts';
import { Channel } from '../../../../src/client/transport/channel.ts';
import { channelCredentials } from '../../../../src/client/transport/credentials.ts';
import { parseReplicas } from '../../../../src/server/config/replicas-file.ts';
import { GrpcDialer, requestJoin } from '../../../../src/server/peers/transport/peer-stream.ts';
import { methods } from '../../../../src/wire/schema/methods.ts';
import { SecureCluster } from '../../../support/security/secure-cluster.ts';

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

  it('replicate writes, and list number keys on request', async (context) => {
    const credentials = { certificate: cluster.authority };
    const client = await QuorateClient.connect(
      `quorate://${target}?consistency=all&timeout=20s`,
      credentials,
    );
    const channel = new Channel(target, credentials);
    context.after(() => Promise.all([client.close(), channel.close()]));
    for (const key of [0, '007', 255, 256, 'a']) await client.put(key, 'x');
    const listed = async (numberKeys: boolean | undefined) => {
      const keys: unknown[] = [];
      for await (const { entries } of channel.stream(methods.listEntries, {
        limit: 0,
        pageToken: Buffer.of(),
        numberKeys,
      })) {
        keys.push(...entries.map(({ keyForm }) => keyForm?.value));
      }
      return keys;
    };
    assert.deepEqual(await listed(true), [0, '007', 255, '256', 'a']);
    assert.deepEqual(await listed(undefined), ['0', '007', '255', '256', 'a']);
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

import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { peerPortOf } from '../../../src/model/node-address.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import type { QuorateNodeOptions } from '../../../src/server/node/node-options.ts';
import { QuorateNode } from '../../../src/server/node/quorate-node.ts';
import { CertificateFolder } from '../../../src/tls/certificate-folder.ts';
import { freePorts, temporaryFolder, until } from '../../support/processes.ts';

const host = '127.0.0.1';

/** Nodes in this process, on disk and with certificates. */
describe('a node that is not in the replicas file', () => {
  const folder = temporaryFolder();
  const certificates = new CertificateFolder(
    { clock: new SystemClock(), random: new SystemRandom() },
    join(folder.path, 'certificates'),
    'quorate',
  );
  let ports: readonly number[];
  let founder: QuorateNode;

  const open = (node: string, options: Partial<QuorateNodeOptions>) =>
    QuorateNode.open(
      { logger: silentLogger },
      {
        node,
        replicas: [],
        mode: 'BOTH',
        dataDirectory: join(folder.path, node),
        tls: { certificate: certificates.pathOf('node', node), isRequired: true },
        ...options,
      },
    );
  const through = () => `${host}:${ports[0]}`;
  const portOf = (index: number) => ports[index] ?? 0;

  before(async () => {
    ports = await freePorts(4);
    const nodes = ports.map((port, index) => ({ name: `replica${index}`, host, port }));
    certificates.complete(nodes, ['ada']);
    founder = await open('replica0', { replicas: nodes.slice(0, 1) });
    await founder.start();
  });

  after(async () => {
    await founder.kill();
    folder.remove();
  });

  it('joins with one argument, serves while empty, and remembers its cluster', async () => {
    const ada = { certificate: certificates.pathOf('user', 'ada') };
    const client = new NodeClient(`${host}:${portOf(1)}`, ada);
    for (const options of [{ join: through(), port: portOf(1) }, {}]) {
      const node = await open('replica1', options);
      try {
        await node.start();
        await until('they have met', () => node.hasMet('replica0') && founder.hasMet('replica1'));
        await client.put('greeting', { kind: 'text', text: 'hello' });
        const { entries, nodes } = await client.describeCluster();
        assert.equal(entries, 0);
        assert.deepEqual(
          nodes.map(({ name, port, tokensOwned }) => [name, port, tokensOwned]),
          [
            ['replica0', portOf(0), 256],
            ['replica1', portOf(1), 0],
          ],
        );
      } finally {
        await node.kill();
      }
    }
    client.close();
  });

  const refusals: readonly [what: string, () => Partial<QuorateNodeOptions>, RegExp][] = [
    [
      'without a cluster',
      () => ({}),
      /does not belong to a cluster yet: .* join a running one with --join/,
    ],
    [
      'where nobody answers',
      () => ({ join: `${host}:${portOf(2)}` }),
      /cannot connect to a node at .* \(connection refused\): pass --join the client address of a running node/,
    ],
    [
      'another cluster',
      () => ({ join: through(), port: portOf(2), clusterName: 'shop' }),
      /certificate of quorate:\/\/quorate\/node\/replica2, and this is quorate:\/\/shop/,
    ],
    [
      'in memory',
      () => ({ join: through(), dataDirectory: undefined }),
      /cannot join a cluster with --in-memory/,
    ],
    [
      'at a port that is taken',
      () => ({ join: through() }),
      /cannot listen on .*: give the node another port/,
    ],
    [
      'at an address that others do not reach',
      () => ({ join: through(), port: portOf(2), host: '192.0.2.1' }),
      /cannot listen on 192.0.2.1/,
    ],
    [
      'with the certificate of another',
      () => ({
        join: through(),
        port: portOf(2),
        tls: { certificate: certificates.pathOf('node', 'replica1'), isRequired: true },
      }),
      /has the certificate of quorate:\/\/quorate\/node\/replica1/,
    ],
  ];
  for (const [what, options, message] of refusals) {
    it(`is refused ${what}, with a suggested fix`, async () => {
      await assert.rejects(open('replica2', options()), { message });
    });
  }

  it('is refused if its name is already in use', async () => {
    const dataDirectory = join(folder.path, 'another');
    const options = { join: through(), port: portOf(2), dataDirectory };
    const message = /a node named replica1 already exists at .*\. Choose another name, or/;
    await assert.rejects(open('replica1', options), { message });
  });

  it('rejoins with new data after leaving, even for peers that missed the join', async () => {
    const client = new NodeClient(through(), { certificate: certificates.pathOf('user', 'ada') });
    const start = async (index: number) => {
      const node = await open(`replica${index}`, { join: through(), port: portOf(index) });
      await node.start();
      return node;
    };
    const nodes = [await start(1), await start(2)];
    try {
      await until('they have met', () =>
        nodes.every((node, at) => node.hasMet(`replica${2 - at}`)),
      );
      const { planId } = await client.changeRing('leave', { node: 'replica2' });
      await client.changeRing('leave', { node: 'replica2', planId });
      await until('it has left', () => nodes[0]?.isLive('replica2') === false);
      for (const node of nodes) await node.stop();
      rmSync(join(folder.path, 'replica2'), { recursive: true });

      nodes[1] = await start(2);
      nodes[0] = await start(1);
      await until('they have met', () =>
        nodes.every((node, at) => node.hasMet(`replica${2 - at}`)),
      );
    } finally {
      client.close();
      for (const node of nodes) await node.kill();
    }
  });

  it('keeps its name unique when two nodes join concurrently', async () => {
    const opened = (await freePorts(2)).map((port) => {
      const dataDirectory = join(folder.path, `twin at ${port}`);
      return open('replica3', { join: through(), port, dataDirectory });
    });
    const outcomes = await Promise.allSettled(opened);
    for (const outcome of outcomes) if (outcome.status === 'fulfilled') await outcome.value.kill();
    const refusals = outcomes.flatMap((each) => (each.status === 'rejected' ? each.reason : []));
    assert.match(String(refusals), /^[^,]*a node named replica3 already exists/);
    assert.equal(refusals.length, 1);
  });

  it('is refused if the replicas file lists its name at a different address', async () => {
    const own = await freePorts(3);
    const [first = 0, second = 0, third = 0] = own;
    const replicas = [first, second].map((port, index) => ({
      name: `replica${index}`,
      host,
      port,
    }));
    const place = (index: number) => ({ dataDirectory: join(folder.path, `second${index}`) });
    const nodes = [
      await open('replica0', { replicas, ...place(0) }),
      await open('replica1', { replicas, ...place(1) }),
    ];
    const ada = { certificate: certificates.pathOf('user', 'ada') };
    const client = new NodeClient(`${host}:${first}`, ada);
    try {
      await Promise.all(nodes.map((node) => node.start()));
      await until('they have met', () => nodes[0]?.hasMet('replica1') === true);
      const { planId } = await client.changeRing('leave', { node: 'replica1' });
      await client.changeRing('leave', { node: 'replica1', planId });
      await until('it has left', () => nodes[0]?.isLive('replica1') === false);
      const options = { join: `${host}:${first}`, port: third, ...place(2) };
      const message = /the replicas file has replica1 at .*: correct it there, on every node/;
      await assert.rejects(open('replica1', options), { message });
    } finally {
      client.close();
      for (const node of nodes) await node.kill();
    }
  });

  it('starts even if a caller holds a connection to its peer port open', async () => {
    const port = peerPortOf({ name: '', host, port: portOf(1) });
    const callers: Socket[] = [];
    const hasCalled = new Promise<void>((resolve) => {
      const call = () => {
        const caller = connect({ host, port, allowHalfOpen: true }).resume();
        callers.push(caller.on('error', () => setImmediate(call)).on('end', resolve));
      };
      call();
    });
    const opened = open('replica1', { join: through(), port: portOf(1) });
    let node: QuorateNode | undefined;
    void opened.then((it) => {
      node = it;
    });
    await hasCalled;
    try {
      await until('it has joined', () => node !== undefined);
    } finally {
      for (const caller of callers) caller.destroy();
      await (await opened).kill();
    }
  });

  it('reuses its name on a new machine after losing the old machine and disk', async () => {
    const dataDirectory = join(folder.path, 'new machine');
    const place = { join: through(), port: portOf(3), dataDirectory };
    const node = await open('replica1', { ...place, rebuild: true });
    try {
      await node.start();
      await until('they have met', () => node.hasMet('replica0') && founder.hasMet('replica1'));
    } finally {
      await node.kill();
    }
  });
});

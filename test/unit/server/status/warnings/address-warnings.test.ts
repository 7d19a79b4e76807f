import assert from 'node:assert/strict';
import { isIP } from 'node:net';
import { describe, it } from 'node:test';
import { HostResolver } from '../../../../../src/runtime/host-resolver.ts';
import { type Logger, silentLogger } from '../../../../../src/runtime/logger.ts';
import { AddressBook } from '../../../../../src/server/handlers/address-book.ts';
import { AddressWarnings } from '../../../../../src/server/status/warnings/address-warnings.ts';
import { SimulatedCluster } from '../../../../support/simulated-cluster.ts';

const goodHosts = { db0: ['10.0.0.1'], db1: ['10.0.0.2'], db2: ['10.0.0.3'] };

/** The warnings of replica0, which resolves names by `hosts`, 10 s after `fault`. */
async function warningsAfter(
  fault: (cluster: SimulatedCluster) => void,
  hosts: Readonly<Record<string, readonly string[]>> = {},
) {
  const cluster = await SimulatedCluster.start({ nodes: 3 });
  const { context, parts } = cluster.engine('replica0');
  const table: typeof hosts = { ...goodHosts, ...hosts };
  const resolver = new HostResolver(context.clock, async (host) =>
    (table[host] ?? []).map((address) => ({ address, family: isIP(address) })),
  );
  await Promise.all(Object.keys(table).map((host) => resolver.resolve(host, 1_000)));
  const current = cluster.names.map((name, index) => ({ name, host: `db${index}`, port: 9090 }));
  const logged: unknown[] = [];
  const logger: Logger = { ...silentLogger, warn: (_, data) => logged.push(data?.['reason']) };
  const warnings = new AddressWarnings({
    ...{ ...context, logger, resolver, links: parts.links },
    addresses: new AddressBook({ current }, context.ring),
    listening: { host: 'db0', port: 19090 },
  });
  warnings.start();
  fault(cluster);
  await cluster.time.advance(4_000);
  assert.deepEqual(warnings.current, [], 'a restart gets no warning');
  await cluster.time.advance(16_000);
  for (const message of warnings.current) assert.ok(logged.includes(message));
  assert.equal(new Set(logged).size, logged.length, 'each message is logged once');
  return { cluster, logged, warnings, text: warnings.current.join('\n') };
}

function killPeers(cluster: SimulatedCluster): void {
  for (const peer of ['replica1', 'replica2']) cluster.kill(peer);
}

describe('a node that cannot connect to its peers', () => {
  const loopbacks: readonly [layout: string, ips: readonly string[], expected: RegExp][] = [
    ["Debian's 127.0.1.1 line", ['127.0.1.1'], /remove db0 from the 127.0.1.1 line of/],
    ['the 127.0.0.1 line', ['127.0.0.1'], /remove db0 from the 127.0.0.1 line of/],
    ['both localhost lines', ['::1', '127.0.0.1'], /remove db0 from the ::1 and 127.0.0.1 lines/],
  ];
  for (const [layout, db0, expected] of loopbacks) {
    it(`names the loopback address if its host is on ${layout}`, async () => {
      const { text } = await warningsAfter(killPeers, { db0 });
      assert.match(text, /^replica0 listens only on loopback, at db0:19090 \(.*--host 0\.0\.0\.0/);
      assert.match(text, expected);
    });
  }

  it('names the addresses that it dials, and does not blame a usable one of its own', async () => {
    const { text } = await warningsAfter(killPeers, { db0: ['127.0.1.1', '10.0.0.1'] });
    assert.match(
      text,
      /^replica0 cannot connect to replica1 at db1:19090 \(10.0.0.2\): connection refused/,
    );
    assert.doesNotMatch(text, /loopback/);
  });

  it("names a peer's host that resolves to loopback or to nothing", async () => {
    const { text } = await warningsAfter(killPeers, { db1: ['127.0.1.1'], db2: [] });
    assert.match(text, /db1:19090 \(127.0.1.1\).* db1 must not resolve to loopback/);
    assert.match(text, /Add db2 to DNS/);
  });

  it('names its listening address if a peer cannot call it back', async () => {
    const { text } = await warningsAfter((cluster) => {
      const dialer = cluster.network.dialer.bind(cluster.network);
      cluster.network.dialer = (from, to) => dialer(from, to === 'replica0' ? 'nowhere' : to);
      cluster.kill('replica1');
      void cluster.boot('replica1');
    });
    assert.match(text, /replica0 listens at db0:19090 \(10.0.0.1\), but replica1 cannot reach/);
  });

  it('stops logging a problem whose text alternates or keeps changing', async (context) => {
    const { cluster, logged } = await warningsAfter(killPeers);
    const link = cluster.engine('replica0').parts.links.linkTo('replica2');
    assert.ok(link);
    let variants = 2;
    context.mock.getter(
      link,
      'problem',
      () => `${Math.floor(cluster.time.nowMs / 1_000) % variants}`,
    );
    logged.length = 0;
    await cluster.time.advance(30_000);
    assert.equal(logged.length, 2);
    variants = 1_000;
    await cluster.time.advance(30_000);
    assert.ok(logged.length <= 8);
  });

  it('suspects a firewall only after a restarted peer has called for 5 s', async (context) => {
    const { cluster, warnings } = await warningsAfter(killPeers);
    await cluster.time.settle(cluster.boot('replica1'));
    await cluster.time.advance(10_000);
    const link = cluster.engine('replica0').parts.links.linkTo('replica2');
    assert.ok(link);
    context.mock.getter(link, 'isCalled', () => true);
    await cluster.time.advance(4_000);
    assert.equal(warnings.current.join(), '');
    await cluster.time.advance(3_000);
    assert.match(warnings.current.join(), /replica2 is running: .* firewall/);
  });

  it('warns of nothing while a peer that it has met is merely down', async () => {
    const { cluster, warnings } = await warningsAfter(killPeers);
    await cluster.time.settle(cluster.boot('replica1'));
    await cluster.time.advance(10_000);
    assert.deepEqual(warnings.current, []);
  });
});

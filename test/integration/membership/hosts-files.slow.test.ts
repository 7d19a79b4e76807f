/** Nodes on emulated machines, with the hosts files that distributions and cloud images write. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { canMakeMachines, Machines } from '../../support/cluster/machines.ts';
import { skipUnlessLong } from '../../support/long-suite.ts';

const skip = skipUnlessLong || (!canMakeMachines && 'needs permission to create namespaces');
const localhost = '127.0.0.1 localhost\n::1 localhost';
const usual = `${localhost}\n10.0.0.1 db1\n10.0.0.2 db2`;

describe('a new cluster', { skip }, () => {
  let machines: Machines;
  before(async () => {
    machines = await Machines.start(['db1', 'db2']);
    await machines.run(
      `for n in 1 2; do ssh root@db$n "ip addr add fd00::$n/64 dev eth0 nodad"; done`,
    );
  });
  after(() => machines.stop());

  /** Starts a node with the hosts file of its emulated machine, until the next start there. */
  function start(machine: string, hosts: string, flags: string): Promise<string> {
    return machines.run(`ssh root@${machine} '
      kill -9 $(cat /run/node.pid); sleep 0.5; cd /var/lib; rm -rf data /etc/hosts
      echo "${hosts}" > /etc/hosts; echo "multi on" > /etc/host.conf
      printf "n1 db1 9090\\nn2 db2 9090\\n" > nodes.txt; echo "n2 db2 9090" > one.txt; : > log
      quorate replica ${flags} --insecure --data-dir data >> log 2>&1 < /dev/null & echo $! > /run/node.pid'`);
  }

  function untilLogged(machine: string, text: string): Promise<string> {
    return machines.run(`ssh root@${machine} 'cd /var/lib
      for i in $(seq 120); do grep -qF "${text}" log && break; sleep 0.5; done; cat log'`);
  }

  const ownLoopback =
    /n1 listens only on loopback, at db1:19090 \(.*\).* of \/etc\/hosts.*--host 0.0.0.0/;
  const layouts: readonly [
    name: string,
    hosts: string,
    flags: string,
    peerHosts: string,
    expected: RegExp,
  ][] = [
    [
      "Debian's 127.0.1.1 line",
      `${localhost}\n127.0.1.1 db1.lan db1\n10.0.0.2 db2`,
      '',
      usual,
      ownLoopback,
    ],
    [
      "the localhost lines of RHEL's cloud images",
      `127.0.0.1 db1 localhost\n::1 db1 localhost\n10.0.0.2 db2`,
      '',
      usual,
      ownLoopback,
    ],
    ['the ::1 line', `${localhost} db1\n10.0.0.2 db2`, '', usual, ownLoopback],
    [
      'an IPv4 wildcard, and a peer that resolves only IPv6',
      usual,
      '--host 0.0.0.0',
      `${localhost}\nfd00::1 db1\n10.0.0.2 db2`,
      /n1 listens at 0.0.0.0:19090, but n2 cannot reach n1 at the address db1:19090 \(fd00::1\).*--host ::/,
    ],
  ];
  for (const [name, hosts, flags, peerHosts, expected] of layouts) {
    it(`names the address and the remedy with ${name}`, async () => {
      await Promise.all([
        start('db1', hosts, `n1 9090 nodes.txt ${flags}`),
        start('db2', peerHosts, 'n2 9090 nodes.txt'),
      ]);
      const log = await untilLogged('db1', 'n1 listens');
      assert.match(log, expected);
      assert.doesNotMatch(log, /another port|correct the replicas file/);
      const peerAdvice =
        /n2 cannot connect to n1 at db1:19090 \((10.0.0.1|fd00::1)\): connection refused. n1 is running/;
      assert.match(await untilLogged('db2', 'n1 is running'), peerAdvice);
      const status = await machines.run(
        `ssh root@db1 'quorate status -s ${flags ? '127.0.0.1' : 'db1'}:9090 || true'`,
      );
      assert.doesNotMatch(status, /Start it again/);
      assert.match(status.replace(/\s+/g, ' '), expected);
    });
  }

  it("names a peer's host that a copied hosts file maps to loopback", async () => {
    await start(
      'db1',
      `${localhost}\n10.0.0.1 db1\n127.0.1.1 db2`,
      'n1 9090 nodes.txt --host 0.0.0.0',
    );
    assert.match(
      await untilLogged('db1', 'must not resolve'),
      /db2:19090 \(127.0.1.1\).* db2 must not resolve to loopback/,
    );
  });

  it('names an address that the machine does not have', async () => {
    await start('db1', `${localhost}\n10.0.0.9 db1`, 'n1 9090 nodes.txt');
    const log = await untilLogged('db1', 'cannot listen');
    assert.match(
      log,
      /cannot listen on db1:9090 \(10.0.0.9\): this machine does not have that address/,
    );
    assert.doesNotMatch(log, /another port/);
  });

  it('forms if names resolve to IPv6 first and a node listens on IPv4', async () => {
    const hosts = `fd00::1 db1\nfd00::2 db2\n${usual}`;
    await Promise.all([
      start('db1', hosts, 'n1 9090 nodes.txt --host 0.0.0.0'),
      start('db2', hosts, 'n2 9090 nodes.txt'),
    ]);
    assert.match(await untilLogged('db1', 'ready'), /"event":"ready"/);
  });

  it('admits a joining node unless its host resolves only to loopback', async () => {
    await start('db2', usual, 'n2 9090 one.txt');
    await untilLogged('db2', 'ready');
    const flags = 'n1 --join db2:9090 --host db1';
    await start('db1', `${localhost}\n127.0.1.1 db1\n10.0.0.2 db2`, flags);
    assert.match(
      await untilLogged('db1', 'n1 listens'),
      /db1:19090 \(127.0.1.1\), which is loopback: remove db1 from/,
    );
    await start('db1', `127.0.1.1 db1\n${usual}`, flags);
    assert.match(await untilLogged('db1', 'ready'), /"event":"ready"/);
  });
});

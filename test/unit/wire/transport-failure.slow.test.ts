/** Provokes routing errors in a private network namespace, which no packet can leave. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { it } from 'node:test';
import { connectionProblem } from '../../../src/wire/transport-failure.ts';
import { canMakeMachines } from '../../support/cluster/machines.ts';

/** 192.0.2.1 has no route, 192.0.2.2 is unreachable, and 192.0.2.3 never responds. */
const network = `
  ip link set lo up
  ip route add unreachable 192.0.2.2
  ip link add near type veth peer name far
  ip link set near up
  ip link set far up
  ip address add 192.0.2.4/32 dev near
  ip route add 192.0.2.3 dev near
  ip neighbour add 192.0.2.3 lladdr 02:00:00:00:00:01 dev near
  echo 1 > /proc/sys/net/ipv4/tcp_syn_retries
  exec "$@"`;
const program = `require('node:net').connect(9, process.argv[1])
  .on('error', ({ message }) => console.log(message))`;

for (const [cause, host] of Object.entries({
  'network unreachable': '192.0.2.1',
  'host unreachable': '192.0.2.2',
  'connection timed out': '192.0.2.3',
  // The resolver rejects a label of this length without asking a name server.
  'unknown host': `${'x'.repeat(64)}.invalid`,
})) {
  const skip = !canMakeMachines && 'needs the privilege to create a network namespace';
  it(`reduces an error of Node.js to "${cause}"`, { skip }, () => {
    const command = ['sh', '-ec', network, 'sh', process.execPath, '-e', program, host];
    const { stdout, stderr } = spawnSync('unshare', ['--net', ...command], { encoding: 'utf8' });
    assert.equal(connectionProblem(stdout), cause, stdout + stderr);
  });
}

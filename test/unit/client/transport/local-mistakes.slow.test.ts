/** A mistake on the client's own machine must not look like an outage of the cluster. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { it } from 'node:test';
import { promisify } from 'node:util';
import { QuorateClient } from '../../../../src/client/index.ts';
import { Channel } from '../../../../src/client/transport/channel.ts';
import {
  describeInPrivateNetwork,
  isInPrivateNetwork,
} from '../../../support/network/private-network.ts';
import { freePorts, mainPath } from '../../../support/processes.ts';

const skip = isInPrivateNetwork;
const address = `127.0.0.1:${await freePorts(1)}`;
const targets = [`quorate://${address}`, `zookeeper://${address}/root`];

it('connect refuses unusable credentials', { skip }, async () => {
  for (const target of targets) {
    for (const connectInBackground of [false, true]) {
      for (const [options, message] of [
        [{ tlsCa: 'missing.crt' }, /cannot read missing.crt/],
        [{ certificate: Buffer.alloc(0) }, /found no certificate/],
        [{ secret: 'token' }, /only sent over TLS/],
        [{ tlsServerName: 'proxy' }, /requires TLS/],
      ] as const) {
        const connecting = QuorateClient.connect(target, { ...options, connectInBackground });
        await assert.rejects(connecting, { code: 'CONFIGURATION', message });
      }
    }
  }
});

it('the client and the command name a missing network permission', { skip }, async () => {
  const run = (...args: string[]) =>
    promisify(execFile)(process.execPath, ['--permission', '--allow-fs-read=*', ...args]);
  const program = `
    import { QuorateClient } from '${new URL('../../../../src/client/index.js', import.meta.url)}';
    for (const target of ${JSON.stringify(targets)})
      await QuorateClient.connect(target).catch((error) => console.log(error.code, error.message));`;
  const { stdout } = await run('--input-type=module', '--eval', program);
  assert.match(stdout, /^(CONFIGURATION .*--allow-net.*\n){2}$/);
  for (const flag of ['--server', '--zookeeper'])
    await assert.rejects(run(mainPath, 'get', 'a', flag, address), {
      code: 2,
      stderr: /--allow-net/,
    });
});

describeInPrivateNetwork('a machine without a route', { url: import.meta.url }, () => {
  it('reports that, and not a refused connection', async (test) => {
    // The namespace has no route, so no packet is sent.
    const channel = new Channel('10.99.0.2:9090');
    test.after(() => channel.destroy());
    await assert.rejects(channel.connect(10_000), /: network unreachable$/);
  });
});

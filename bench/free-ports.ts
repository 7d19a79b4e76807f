import { createServer } from 'node:net';
import { QuorateError } from '../src/base/quorate-error.ts';
import { peerPortOffset } from '../src/model/node-address.ts';

/** The address on which the processes of a benchmark listen. */
export const host = '127.0.0.1';

// These ports and their peer ports are below the ephemeral range, so an outgoing connection cannot
// take one before its server starts. Each process begins at its own offset.
const firstPort = 10_000;
const portCount = 10_000;
let offset = (process.pid * 61) % 9_000;

/** Finds unused ports whose peer ports are also unused. Successive calls return different ports. */
export async function freePorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  for (let tried = 0; ports.length < count; tried++) {
    if (tried === portCount) {
      const message = `cannot listen on ${count} ports of ${host} between ${firstPort} and ${firstPort + portCount}`;
      throw new QuorateError('CONFIGURATION', {}, message);
    }
    const port = firstPort + (++offset % portCount);
    if ((await isFree(port)) && (await isFree(port + peerPortOffset))) ports.push(port);
  }
  return ports;
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, host, () => server.close(() => resolve(true)));
  });
}

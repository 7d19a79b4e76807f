/**
 * Chooses ports for servers that tests and benchmarks start as separate processes.
 *
 * A server binds its port some time after the choice, and again after each restart. To keep
 * concurrent callers from choosing the same port meanwhile, the caller holds the UDP port of the
 * same number until it exits. The ports and their peer ports are below the ephemeral range, so an
 * outgoing connection cannot take them either.
 */
import { createSocket } from 'node:dgram';
import { QuorateError } from '../base/quorate-error.ts';
import { peerPortOffset } from '../model/node-address.ts';
import { probeBind } from '../server/api/listen-addresses.ts';

/** The address on which the ports are free. */
export const host = '127.0.0.1';

/** Browsers and `fetch` refuse to connect to some ports, the highest of which is 10,080. */
const firstPort = 10_081;
const portCount = 20_000 - firstPort;
let offset = (process.pid * 61) % portCount;

/** Reserves unused ports whose peer ports are also unused. */
export async function freePorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  for (let tried = 0; ports.length < count; tried++) {
    if (tried === portCount) {
      const message = `cannot listen on ${count} ports of ${host} between ${firstPort} and ${firstPort + portCount}`;
      throw new QuorateError('CONFIGURATION', {}, message);
    }
    const port = firstPort + (++offset % portCount);
    // Reserve first: probing another caller's port could make its server fail to bind.
    if (!(await reserve(port))) continue;
    if ((await isFree(port)) && (await isFree(port + peerPortOffset))) ports.push(port);
  }
  return ports;
}

function reserve(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4').unref();
    socket.once('error', () => socket.close(() => resolve(false)));
    socket.bind({ port, address: host, exclusive: true }, () => resolve(true));
  });
}

async function isFree(port: number): Promise<boolean> {
  return (await probeBind(host, port)).code === undefined;
}

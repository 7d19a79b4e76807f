/**
 * `node caller-main.js PROGRAM URL`: calls a cluster with the typed client of the build that contains
 * PROGRAM, or its first node with plain gRPC or HTTP. Runs each {@link Load} that it reads from stdin,
 * and then prints a line. Exits if a call fails.
 */
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import session from 'express-session';
import { keyWorkloads, sessionWorkloads, streamWorkloads } from './client-workloads.ts';
import { grpcClusterWorkloads, grpcKeyWorkloads, grpcLockWorkloads } from './grpc-workloads.ts';
import { httpWorkloads } from './http-workloads.ts';
import { keys, value } from './workload.ts';

export interface Load {
  readonly workload: keyof typeof workloads;
  readonly callers: number;
  readonly calls: number;
}

const [program = '', url = ''] = process.argv.slice(2);
const load = (path: string) => import(new URL(`../client/${path}`, pathToFileURL(program)).href);
const { QuorateClient }: typeof import('../../../src/client/index.ts') = await load('index.js');
const { sessionStore }: typeof import('../../../src/client/adapters/express-session.ts') =
  await load('adapters/express-session.js');

const client = await QuorateClient.connect(url, { timeoutMs: 30_000 });
const [address = ''] = url.replace('quorate://', '').split(',');
const workloads = {
  ...keyWorkloads(client),
  ...streamWorkloads(client),
  ...sessionWorkloads(sessionStore(session, client)),
  ...grpcKeyWorkloads(address),
  ...grpcLockWorkloads(address),
  ...grpcClusterWorkloads(address),
  ...httpWorkloads(address),
};

await client.putMany(keys.map((key) => [key, value] as const));
for await (const line of createInterface(process.stdin)) {
  const { workload, callers, calls }: Load = JSON.parse(line);
  let started = 0;
  const runCaller = async (_: unknown, caller: number) => {
    while (started++ < calls) await workloads[workload](caller);
  };
  await Promise.all(Array.from({ length: callers }, runCaller));
  process.stdout.write('done\n');
}
await client.close();
// The gRPC and HTTP connections are still open.
process.exit();

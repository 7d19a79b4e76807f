/** Builds and controls the grpc-go load generator. Keys are drawn here, as for the Node.js clients. */
import { execFile, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { formatErrors } from '../../src/cli/bench/columns.ts';
import { sleep } from '../../src/runtime/clock.ts';
import { thisBuild } from '../cluster.ts';
import type { Figures } from '../measure.ts';
import type { RunScope } from '../run-scope.ts';
import {
  type ClientName,
  type Driver,
  fillCallers,
  type Store,
  value,
  workloads,
} from './workload.ts';

const keysDrawnPerSecond = 100_000;
const fillAttemptsMax = 5;
const fillBackoffMs = 1_000;

/** Starts the generator, which serves both Go clients. @throws QuorateError if it cannot be built. */
export async function goDrivers(
  scope: RunScope,
  certificate: string | undefined,
): Promise<Record<Exclude<ClientName, 'node'>, Driver>> {
  const child = spawn(await build(scope), { stdio: ['pipe', 'pipe', 'inherit'], detached: true });
  scope.defer(() => child.kill('SIGKILL'));
  // A failure of the generator is reported below, when its output ends.
  child.on('error', () => undefined);
  child.stdin.on('error', () => undefined);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const send = async ({ store, addresses }: Store, job: object): Promise<Figures> => {
    child.stdin.write(`${JSON.stringify({ store, addresses, certificate, value, ...job })}\n`);
    const line = await lines.next();
    if (line.done) throw new QuorateError('INTERNAL', {}, 'the grpc-go load generator exited');
    return JSON.parse(line.value) as Figures;
  };
  const driver = (isPipelining: boolean): Driver => ({
    async fill(store, firstKey, count) {
      const sequence = Array.from({ length: count }, (_none, index) => firstKey + index);
      const job = { ...workloads.put, callers: fillCallers, seconds: 0, sequence };
      for (let attempt = 1; !scope.signal.aborted; attempt++) {
        const { answers, errors } = await send(store, job);
        if (answers === count) return;
        if (attempt === fillAttemptsMax) {
          const message = `cannot load keys into ${store.name}: ${formatErrors(errors)}`;
          throw new QuorateError('INTERNAL', {}, message);
        }
        await sleep(scope.clock, fillBackoffMs);
      }
    },
    run(contender, { workload, callers, seconds, nextKey, pageKeys }) {
      const sequence = Array.from({ length: Math.ceil(seconds * keysDrawnPerSecond) }, nextKey);
      const isPipelined = isPipelining && contender.store === 'quorate';
      const addresses =
        workload.routing === 'coordinator' ? [contender.coordinator] : contender.addresses;
      const job = { ...workload, callers, seconds, sequence, isPipelined, pageKeys };
      return send({ ...contender, addresses }, job);
    },
  });
  return { 'grpc-go': driver(false), 'grpc-go-pipeline': driver(true) };
}

async function build({ folder, signal }: RunScope): Promise<string> {
  const program = join(folder, 'grpc-go-load');
  const go = (directory: string, ...args: readonly string[]) =>
    promisify(execFile)('go', args, { cwd: join(thisBuild, directory), signal });
  try {
    // The generator imports the example's Pipeline client, whose stubs are not committed.
    await go('examples/go', 'generate');
    await go('bench/workloads/grpc-go', 'build', '-buildvcs=false', '-o', program);
    return program;
  } catch (error: unknown) {
    const message = `cannot build the grpc-go client; install Go 1.26 or later, or use --clients node (${String(error)})`;
    throw new QuorateError('CONFIGURATION', {}, message, { cause: error });
  }
}

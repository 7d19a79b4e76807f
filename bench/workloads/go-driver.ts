/** Builds and controls the grpc-go load generator. Keys are drawn here, as for the Node.js clients. */
import { execFile, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { formatErrors } from '../../src/cli/bench/columns.ts';
import { sleep } from '../../src/runtime/clock.ts';
import type { Figures } from '../support/measure.ts';
import type { RunScope } from '../support/run-scope.ts';
import { thisBuild } from '../support/servers/cluster.ts';
import { type Driver, fillCallers, type Store } from './driver.ts';
import { type ClientName, prefixOf, type WorkloadName, workloads } from './workload.ts';

const keysDrawnPerSecond = 100_000;
const fillAttemptsMax = 5;
const fillBackoffMs = 1_000;
/** Own keys may have large values, which would overload a cluster with `fillCallers` callers. */
const prepareCallers = 32;

/** Builds the generator, which serves both Go clients. @throws QuorateError if that fails. */
export async function goDrivers(
  scope: RunScope,
  certificate: string | undefined,
): Promise<Record<Exclude<ClientName, 'node'>, Driver>> {
  const program = await build(scope);
  let generator: ReturnType<typeof startGenerator> | undefined;
  const disconnect = () => {
    generator?.stop();
    generator = undefined;
  };
  scope.defer(disconnect);
  const send = ({ store, addresses }: Store, name: WorkloadName, job: object) => {
    generator ??= startGenerator(program);
    const workload = { ...workloads[name], prefix: prefixOf(name) };
    return generator.send({ store, addresses, certificate, ...workload, ...job });
  };
  const write = async (store: Store, name: WorkloadName, sequence: number[], callers: number) => {
    for (let attempt = 1; !scope.signal.aborted; attempt++) {
      const { answers, errors } = await send(store, name, { isFill: true, callers, sequence });
      if (answers === sequence.length) return;
      if (attempt === fillAttemptsMax) {
        const message = `cannot load keys into ${store.name}: ${formatErrors(errors)}`;
        throw new QuorateError('INTERNAL', {}, message);
      }
      await sleep(scope.clock, fillBackoffMs);
    }
  };
  const driver = (isPipelining: boolean): Driver => ({
    fill: (store, firstKey, count) => write(store, 'put', range(firstKey, count), fillCallers),
    prepare: (store, name) =>
      write(store, name, range(0, workloads[name].ownKeys ?? 0), prepareCallers),
    run(contender, { workload, callers, seconds, nextKey }) {
      const sequence = Array.from({ length: Math.ceil(seconds * keysDrawnPerSecond) }, nextKey);
      const isPipelined = isPipelining && contender.store === 'quorate';
      return send(contender, workload, { callers, seconds, sequence, isPipelined });
    },
    disconnect,
  });
  return { 'grpc-go': driver(false), 'grpc-go-pipeline': driver(true) };
}

function range(first: number, length: number): number[] {
  return Array.from({ length }, (_none, index) => first + index);
}

function startGenerator(program: string) {
  const child = spawn(program, { stdio: ['pipe', 'pipe', 'inherit'], detached: true });
  // A failure of the generator is reported below, when its output ends.
  child.on('error', () => undefined);
  child.stdin.on('error', () => undefined);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    async send(job: object): Promise<Figures> {
      child.stdin.write(`${JSON.stringify(job)}\n`);
      const line = await lines.next();
      if (line.done) throw new QuorateError('INTERNAL', {}, 'the grpc-go load generator exited');
      return JSON.parse(line.value) as Figures;
    },
    stop: () => child.kill('SIGKILL'),
  };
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
    const message = `cannot build the grpc-go client; install Go 1.27 or later, or use --clients node (${String(error)})`;
    throw new QuorateError('CONFIGURATION', {}, message, { cause: error });
  }
}

/** Measures one probe at one size. */
import assert from 'node:assert/strict';
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once, setMaxListeners } from 'node:events';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { withRunScope } from '../../../bench/support/run-scope.ts';
import { requireBuild } from '../../../bench/support/servers/cluster.ts';
import {
  exitedChildrenCpuMs,
  usageOf,
  withWorkers,
} from '../../../bench/support/servers/node-usage.ts';
import { sleep } from '../../../src/runtime/clock.ts';
import { type CommandOptions, type Input, type Probe, type ProbeScope, titleOf } from './probe.ts';
import type { Login, Stage } from './stage.ts';
import type { Sample } from './verdict.ts';

/** The argument of `caller-main.ts`. */
export interface CallerTask extends Input {
  readonly title: string;
  readonly build: string;
  readonly addresses: readonly string[];
  readonly login: Login | undefined;
}

const sampleEveryMs = 25;
const idleSampleMs = 1_000;
const measurementMsMax = 300_000;
/** With a larger heap, V8 lets so much garbage accumulate that a streaming job seems to grow. */
const callerHeap = '--max-old-space-size=256';

let measurements = 0;

/** The CPU time that the nodes use per millisecond without requests. */
export async function measureIdleRate(stage: Stage): Promise<number> {
  const { cluster } = stage;
  const { clock } = stage.scope;
  if (cluster === undefined) return 0;
  // Work that is left over from loading inflates a sample, which would hide the cost of a probe.
  for (let sample = 0; sample < 2; sample++) {
    const [startMs, before] = [clock.monotonicMs(), usageOf(cluster.pids())?.cpuMs ?? 0];
    await sleep(clock, idleSampleMs);
    const cpuMs = (usageOf(cluster.pids())?.cpuMs ?? before) - before;
    stage.idleRate = Math.min(stage.idleRate, cpuMs / (clock.monotonicMs() - startMs));
  }
  return stage.idleRate;
}

/** @throws if the probe fails or takes too long. */
export function measure(probe: Probe, stage: Stage, size: number, idleRate: number) {
  const end = new AbortController();
  const abort = () => end.abort(new Error(`no result after ${measurementMsMax / 1_000} s`));
  setMaxListeners(0, end.signal);
  return withRunScope(end.signal, async (runScope): Promise<Sample> => {
    const timer = runScope.clock.schedule(measurementMsMax, abort);
    stage.scope.signal.addEventListener('abort', abort, { signal: end.signal });
    const callers = new Set<ChildProcess>();
    // The CPU time of a process counts when it exits, which must not be in the next measurement.
    runScope.defer(() =>
      Promise.all([...callers].map((caller) => caller.kill('SIGKILL') && once(caller, 'exit'))),
    );
    const scope: ProbeScope = {
      ...runScope,
      stage,
      size,
      prefix: `p${measurements++}:`,
      quorate: (args, options) => runCommand(scope, callers, args, options),
    };
    const run = async () => {
      await probe.prepare?.(scope);
      return meter(scope, callers, idleRate, await jobOf(probe, scope, callers));
    };
    const aborted = once(end.signal, 'abort').then(() => Promise.reject(end.signal.reason));
    try {
      return await Promise.race([run(), aborted]);
    } finally {
      timer.cancel();
      end.abort();
    }
  });
}

/** Runs a probe. @returns the CPU time of its caller. */
type Job = () => Promise<number>;

async function jobOf(probe: Probe, scope: ProbeScope, callers: Set<ChildProcess>): Promise<Job> {
  if (probe.via === 'client') return startCaller(probe, scope, callers);
  const cpuMs = () =>
    probe.via === 'command' ? exitedChildrenCpuMs() : (usageOf([process.pid])?.cpuMs ?? 0);
  return async () => {
    const before = cpuMs();
    await probe.run(scope);
    return cpuMs() - before;
  };
}

async function meter(
  { clock, stage, signal }: ProbeScope,
  callers: ReadonlySet<ChildProcess>,
  idleRate: number,
  job: Job,
): Promise<Sample> {
  const nodes = stage.cluster?.pids() ?? [];
  const [startMs, before] = [clock.monotonicMs(), usageOf(nodes)];
  let [callerBytes, nodeBytes] = [0, 0];
  const sample = () => {
    const pids = withWorkers([...callers].flatMap(({ pid }) => pid ?? []));
    callerBytes = Math.max(callerBytes, usageOf(pids)?.privateBytes || 0);
    nodeBytes = Math.max(nodeBytes, usageOf(nodes)?.privateBytes || 0);
  };
  const keepSampling = () => {
    if (signal.aborted) return;
    sample();
    clock.schedule(sampleEveryMs, keepSampling);
  };
  keepSampling();
  const callerCpuMs = await job();
  sample();
  const after = usageOf(nodes);
  assert.ok(after !== undefined || nodes.length === 0, 'a node exited');
  const idleCpuMs = idleRate * (clock.monotonicMs() - startMs);
  return {
    callerCpuMs,
    callerBytes,
    nodeCpuMs: before && after ? Math.max(0, after.cpuMs - before.cpuMs - idleCpuMs) : 0,
    idleCpuMs,
    nodeBytes,
    nodeRiseBytes: nodeBytes - (before?.privateBytes ?? 0),
  };
}

async function runCommand(
  { stage, folder }: ProbeScope,
  callers: Set<ChildProcess>,
  args: readonly string[],
  { input = '', exitCode = 0, until }: CommandOptions = {},
): Promise<string> {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('QUORATE_'));
  const child = spawn(process.execPath, [callerHeap, requireBuild(stage.build), ...args], {
    cwd: folder,
    env: {
      ...Object.fromEntries(inherited),
      QUORATE_SERVER: stage.addresses[0],
      QUORATE_TIMEOUT: '30s',
      QUORATE_CERTIFICATE: stage.login?.certificate,
      QUORATE_SECRET: stage.login?.secret,
    },
  });
  callers.add(child);
  // A command that refuses its input need not read all of it.
  child.stdin.on('error', () => undefined);
  if (until === undefined) child.stdin.end(input);
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].setEncoding('utf8').on('data', (chunk: string) => {
      output[name] += chunk;
      if (!child.killed && until?.test(output[name])) child.kill('SIGTERM');
    });
  }
  const [code, signal] = await once(child, 'close');
  callers.delete(child);
  assert.ok(code === exitCode, `exit ${code ?? signal}: ${reasonIn(output.stderr)}`);
  return output.stdout;
}

/** Starts the process of a client probe, and waits until it has connected. */
async function startCaller(
  probe: Probe,
  { stage: { build, addresses, login }, size, prefix }: ProbeScope,
  callers: Set<ChildProcess>,
): Promise<Job> {
  const task: CallerTask = { title: titleOf(probe), size, prefix, build, addresses, login };
  const main = fileURLToPath(new URL('caller-main.js', import.meta.url));
  const child = fork(main, [JSON.stringify(task)], {
    execArgv: [callerHeap],
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  callers.add(child);
  const exited = text(child.stderr ?? assert.fail()).then((log) => assert.fail(reasonIn(log)));
  const reply = () => Promise.race([once(child, 'message'), exited]);
  await reply();
  return async () => {
    child.send('run');
    const [cpuMs] = await reply();
    return cpuMs;
  };
}

function reasonIn(stderr: string): string {
  return /^FATAL ERROR.*/m.exec(stderr)?.[0] ?? stderr.slice(-300);
}

/**
 * Runs the program of `quorate lock`. Unless the program exits normally while the lock is held, every
 * process that it started is stopped and awaited, so that none works beside the next holder.
 *
 * The program gets its own process group. On a terminal it stays in the foreground group instead,
 * because prompts and job control require that.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import { QuorateError } from '../../base/quorate-error.ts';
import { quote } from '../../base/quote.ts';
import { type Clock, sleep, type Timer } from '../../runtime/clock.ts';
import { onAbort } from '../../runtime/on-abort.ts';
import { usageError } from '../framework/exit-code.ts';
import { JobProcesses } from './job-processes.ts';

/** What to run, and when to terminate it. */
export interface LockedProcessOptions {
  readonly command: readonly string[];
  /** Added to the inherited environment. */
  readonly variables: Readonly<Record<string, string>>;
  readonly lost: AbortSignal;
  /** Time between SIGTERM and SIGKILL once the lock is lost. */
  readonly graceMs: number;
}

/** Lists the jobs that a process belongs to; there are several if locks are nested. */
const jobsVariable = 'QUORATE_LOCK_JOBS';
/** How long the processes that outlive an interrupted program get to clean up under the lock. */
const cleanupMs = 10_000;
const pollMs = 50;

/** @returns the program's exit code. @throws QuorateError CONFIGURATION if it cannot be started. */
export async function runLockedProcess(
  clock: Clock,
  { command: [program = '', ...args], variables, lost, graceMs }: LockedProcessOptions,
): Promise<number> {
  if (program === '') throw usageError('the command is empty: name a program after --');
  const hasOwnGroup = !isatty(0) && process.platform !== 'win32';
  const marker = `[${process.pid}@${clock.realtimeMs()}]`;
  const jobs = (process.env[jobsVariable] ?? '') + marker;
  const env = { ...process.env, ...variables, [jobsVariable]: jobs };
  const timers: Timer[] = [];
  let lastSignal: NodeJS.Signals | undefined;
  const terminate = (killAfterMs: number): void => {
    // A second SIGTERM would interrupt the cleanup that the first one started.
    if (lastSignal !== 'SIGTERM') job.signal('SIGTERM');
    lastSignal = 'SIGTERM';
    timers.push(clock.schedule(killAfterMs, kill));
  };
  // Repeats, because a process can fork between being listed and being killed.
  const kill = (): void => {
    job.signal('SIGKILL');
    timers.push(clock.schedule(pollMs, kill));
  };
  // Handlers come first: a signal just after the spawn must not stop this process without the job.
  const stopListening = [
    onStopSignal((signal) => {
      // The terminal already delivers Ctrl-C to the whole foreground group.
      if (hasOwnGroup || signal !== 'SIGINT') job.signal(signal);
      lastSignal = signal;
    }),
    ...(hasOwnGroup ? [suspendTogether((signal) => job.signal(signal), lost)] : []),
  ];
  let job: JobProcesses;
  try {
    const child = spawn(program, args, { stdio: 'inherit', env, detached: hasOwnGroup });
    job = new JobProcesses(child, marker);
    stopListening.push(onAbort(lost, () => terminate(graceMs)));
    await once(child, 'exit').catch((error: unknown) => {
      const { details } = QuorateError.from(error);
      throw usageError(`cannot run ${quote(program)}: ${details['reason']}`);
    });
    if (lost.aborted || lastSignal !== undefined || child.signalCode !== null) {
      terminate(cleanupMs);
      while (job.isRunning) await sleep(clock, pollMs);
    }
    return child.exitCode ?? exitCodeOfSignal(child.signalCode ?? 'SIGKILL');
  } finally {
    for (const timer of timers) timer.cancel();
    for (const stop of stopListening) stop();
  }
}

/**
 * Extends Ctrl-Z to a job outside the foreground group, which would otherwise keep running while the
 * lock is not renewed. @returns a function that stops doing so.
 */
function suspendTogether(
  signalJob: (signal: NodeJS.Signals) => void,
  lost: AbortSignal,
): () => void {
  const suspend = (): void => {
    signalJob('SIGSTOP');
    // Returns when this process is resumed.
    process.kill(process.pid, 'SIGSTOP');
    // Reading the signal checks the lease, so a job that lost it gets SIGTERM before it continues.
    void lost.aborted;
    signalJob('SIGCONT');
  };
  process.on('SIGTSTP', suspend);
  return () => process.off('SIGTSTP', suspend);
}

/** The signals that terminate Node.js by default, except faults such as SIGSEGV, which it cannot handle. */
const stopSignals: readonly NodeJS.Signals[] = [
  'SIGINT',
  'SIGTERM',
  'SIGHUP',
  'SIGQUIT',
  'SIGUSR2',
  'SIGALRM',
  'SIGVTALRM',
  'SIGPROF',
  'SIGXCPU',
  'SIGIO',
  'SIGPWR',
  'SIGSTKFLT',
  'SIGSYS',
  'SIGTRAP',
  'SIGABRT',
];

/** Handles the signals that would terminate this process. @returns a function that stops doing so. */
export function onStopSignal(handle: (signal: NodeJS.Signals) => void): () => void {
  for (const signal of stopSignals) process.on(signal, handle);
  return () => {
    for (const signal of stopSignals) process.off(signal, handle);
  };
}

/** The exit code that shells report for a process killed by a signal. */
export function exitCodeOfSignal(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}

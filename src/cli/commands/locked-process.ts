/**
 * Runs the program of `quorate lock`, and terminates it if the lock is lost.
 *
 * The program gets its own process group, so that signals also reach the children of a script. On a
 * terminal it stays in the foreground group instead, because prompts and job control require that.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import { QuorateError } from '../../base/quorate-error.ts';
import { quote } from '../../base/quote.ts';
import { onAbort } from '../../client/transport/on-abort.ts';
import type { Clock, Timer } from '../../runtime/clock.ts';
import { usageError } from '../framework/exit-code.ts';

/** What to run, and when to terminate it. */
export interface LockedProcessOptions {
  readonly command: readonly string[];
  /** Added to the inherited environment. */
  readonly variables: Readonly<Record<string, string>>;
  readonly lost: AbortSignal;
  /** Time between SIGTERM and SIGKILL once the lock is lost. */
  readonly graceMs: number;
}

/** @returns the program's exit code. @throws QuorateError CONFIGURATION if it cannot be started. */
export async function runLockedProcess(
  clock: Clock,
  { command: [program = '', ...args], variables, lost, graceMs }: LockedProcessOptions,
): Promise<number> {
  if (program === '') throw usageError('the command is empty: name a program after --');
  const hasOwnGroup = !isatty(0) && process.platform !== 'win32';
  const env = { ...process.env, ...variables };
  const child = spawn(program, args, { stdio: 'inherit', env, detached: hasOwnGroup });
  const send = (signal: NodeJS.Signals): void => {
    if (hasOwnGroup && child.pid !== undefined) signalGroup(child.pid, signal);
    else child.kill(signal);
  };
  const stopForwarding = onStopSignal((signal) => {
    // The terminal already delivers Ctrl-C to the whole foreground group.
    if (hasOwnGroup || signal !== 'SIGINT') send(signal);
  });
  let killTimer: Timer | undefined;
  const stopWatching = onAbort(lost, () => {
    send('SIGTERM');
    killTimer = clock.schedule(graceMs, () => send('SIGKILL'));
  });
  try {
    await once(child, 'exit');
    return child.exitCode ?? exitCodeOfSignal(child.signalCode ?? 'SIGKILL');
  } catch (error: unknown) {
    throw usageError(`cannot run ${quote(program)}: ${QuorateError.from(error).details['reason']}`);
  } finally {
    if (lost.aborted) send('SIGKILL');
    killTimer?.cancel();
    stopWatching();
    stopForwarding();
  }
}

function signalGroup(leader: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-leader, signal);
  } catch {
    // Every process in the group has already exited.
  }
}

const stopSignals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;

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

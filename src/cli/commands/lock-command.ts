import { QuorateError } from '../../base/quorate-error.ts';
import { quoteUnredacted } from '../../base/quote.ts';
import { QuorateClient } from '../../client/quorate-client.ts';
import type { HeldLock } from '../../client/recipes/lease.ts';
import { leaseMsMin } from '../../locks/grant.ts';
import { formatDuration, parseDuration } from '../../model/duration.ts';
import { nodesScheme, zookeeperScheme } from '../../model/target.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { defineCommand, type RawArgumentList, type ValuesOf } from '../framework/command.ts';
import { type ExitCode, exitCodes, usageError } from '../framework/exit-code.ts';
import { optional, preset, required, targetFlags } from '../framework/flags.ts';
import { connectionOf } from '../framework/pinned-client.ts';
import type { Session } from '../framework/session.ts';
import { targetOf } from '../framework/target.ts';
import { visible } from '../framework/terminal.ts';
import { exitCodeOfSignal, onStopSignal, runLockedProcess } from './locked-process.ts';

const lockArguments = {
  name: required('the name of the lock, shared with client.lock()', String),
  command: {
    describe: 'the program and its arguments; no shell is involved',
    isRequired: true,
    isMany: true,
    followsDashes: true,
    read: (words: RawArgumentList): RawArgumentList => words,
  },
} as const;

const lockFlags = {
  ...targetFlags,
  ttl: preset('30s', 'how long the lock outlives a crashed holder', (text) =>
    readDuration(text, '--ttl', leaseMsMin),
  ),
  wait: optional(
    'give up after waiting this long for the lock; 0s tries once [default: no limit]',
    (text) => (/^0+(ms|s|m|h)?$/.test(text) ? 0 : readDuration(text, '--wait', 1)),
  ),
};

type LockArgs = ValuesOf<typeof lockArguments & typeof lockFlags>;

/** `quorate lock`: runs a program while holding a distributed lock, like `flock` across machines. */
export const lockCommand = defineCommand({
  names: ['lock'],
  describe: 'Run a command while holding a lock',
  positionals: lockArguments,
  flags: lockFlags,
  examples: [
    ['$0 lock deploy -- ./deploy.sh', 'one deployment at a time'],
    ['$0 lock backup --wait 0s -- ./backup.sh', 'skip the backup if one is running'],
  ],
  notes:
    "The command receives QUORATE_FENCING_TOKEN and QUORATE_LOCK_NAME. The lock is renewed while it runs; if the lock is lost, the command and every process that it started get SIGTERM and then SIGKILL. Signals are forwarded to them, and the lock is released only after all have ended. A normal exit leaves background processes running, and so does SIGKILL of quorate itself. The exit code is the command's, 3 if --wait elapsed, or 5 if the lock was lost. With --wait 0s, it is 75 if the lock is held, and 3 if the cluster is unavailable.",
  writes: () => true,
  run: async (args, session) => {
    const target = targetOf(args);
    const url = target.startsWith(zookeeperScheme) ? target : nodesScheme + target;
    const client = await QuorateClient.connect(url, {
      ...connectionOf(args),
      timeoutMs: args.timeout,
    });
    // The program's exit code is passed through, even if it is not one of Quorate's.
    return (await runUnderLock(client, args, session).finally(() => client.close())) as ExitCode;
  },
});

const waitNoticeMs = 1_000;
/** EX_TEMPFAIL. Unlike 1, it is rarely the exit code of a command that ran and failed. */
const heldExitCode = 75;

async function runUnderLock(
  client: QuorateClient,
  { name, command, ttl: ttlMs, wait: waitMs }: LockArgs,
  session: Session,
): Promise<number> {
  const clock = new SystemClock();
  const shownName = quoteUnredacted(name);
  // The abort reason is the exit code.
  const waiting = new AbortController();
  const stopListening = onStopSignal((signal) => waiting.abort(exitCodeOfSignal(signal)));
  const notice = clock.schedule(waitNoticeMs, () =>
    session.say(`quorate: waiting for the lock ${shownName}`),
  );
  const limit = waitMs
    ? clock.schedule(waitMs, () => waiting.abort(exitCodes.retryable))
    : undefined;
  const options = { ttlMs, signal: waiting.signal };
  const run = ({ token, signal }: HeldLock): Promise<number> => {
    notice.cancel();
    const variables = { QUORATE_FENCING_TOKEN: token, QUORATE_LOCK_NAME: name };
    // A lease reports its loss a tenth of the TTL before another process can acquire the lock.
    return runLockedProcess(clock, { command, variables, lost: signal, graceMs: ttlMs / 20 });
  };
  try {
    if (waitMs !== 0) return await client.lock(name, options, run);
    const { ran, value } = await client.tryLock(name, options, run);
    if (ran) return value;
    session.say(`quorate: the lock ${shownName} is held; the command did not run`);
    return heldExitCode;
  } catch (error: unknown) {
    const { code, details, message, retryable } = QuorateError.from(error);
    if (code === 'LOCK_LOST') {
      session.say(`quorate: LOCK_LOST: lost the lock ${shownName} while the command was running`);
      return exitCodes.uncertain;
    }
    if (waitMs === 0 && retryable) {
      session.say(`quorate: ${code}: ${visible(message)}`);
      session.say(`quorate: ${describeOutage(details)}; the command did not run`);
      return exitCodes.retryable;
    }
    if (code !== 'CANCELLED' || !waiting.signal.aborted) throw error;
    if ('lastFailure' in details)
      session.say(`quorate: ${details['lastFailure']}: ${visible(message)}`);
    session.say(`quorate: stopped waiting for the lock ${shownName}; the command did not run`);
    return Number(waiting.signal.reason);
  } finally {
    notice.cancel();
    limit?.cancel();
    stopListening();
  }
}

function describeOutage({ lastFailure }: QuorateError['details']): string {
  return `the cluster is unavailable${lastFailure === undefined ? '' : ` (${lastFailure})`}`;
}

/** Longer timers would overflow. */
const durationMsMax = 24 * 86_400_000;

function readDuration(text: string, flag: string, minMs: number): number {
  const durationMs = Math.ceil(parseDuration(text));
  if (durationMs >= minMs && durationMs <= durationMsMax) return durationMs;
  throw usageError(
    `${flag} must be from ${formatDuration(minMs)} to ${formatDuration(durationMsMax)}, not ${text}`,
  );
}

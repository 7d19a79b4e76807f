/**
 * Runs a script from a pipe or file. A value may span lines, as at the prompt, but a script may also
 * store the text `{` with `put key {`. No line of a JSON document is a command, so the next line
 * decides between the two.
 */
import type { Clock } from '../../runtime/clock.ts';
import { type ExitCode, exitCodes } from '../framework/exit-code.ts';
import { CommandSplitter, isIgnored } from './command-splitter.ts';
import { commandMatcher, runLine } from './console-line.ts';
import type { ConsoleSession } from './console-session.ts';

/** Bounds the wait for that next line, because a program may await each command's response. */
const lookaheadMs = 1_000;

/**
 * Runs the commands in order, and stops at the first error unless told to continue.
 *
 * @returns the exit code of the first error; without errors, 1 if the last line was a get of an
 *   absent key.
 */
export async function runPipe(
  clock: Clock,
  session: ConsoleSession,
  keepsGoing: boolean,
): Promise<ExitCode> {
  let failure: ExitCode | undefined;
  let last: ExitCode = exitCodes.ok;
  for await (const command of readCommands(clock, commandMatcher(session), keepsGoing)) {
    const exitCode = await runLine(session, command);
    if (session.isOver) break;
    if (command.trim() !== '') last = exitCode;
    if (exitCode !== exitCodes.ok && exitCode !== exitCodes.absent) failure ??= exitCode;
    if (failure !== undefined && !keepsGoing) break;
  }
  return failure ?? last;
}

async function* readCommands(
  clock: Clock,
  isCommand: (line: string) => boolean,
  keepsGoing: boolean,
): AsyncGenerator<string> {
  const lines = readLines(process.stdin);
  const splitter = new CommandSplitter();
  let isContinued = false;
  const takeUnclosed = (): readonly string[] => {
    const taken = splitter.takeLines();
    return isContinued && taken.length > 0 ? [taken.join('\n')] : taken;
  };
  // With --keep-going, an unclosed quote fails alone and the following commands still run.
  const valuesThatCommandsEnd = new Set<string | undefined>(
    keepsGoing ? ['json', 'quote'] : ['json'],
  );
  for (;;) {
    const mayEndUnclosed = valuesThatCommandsEnd.has(splitter.openValue);
    const next = lines.next();
    if (mayEndUnclosed && !isContinued && (await isLate(clock, next))) yield* takeUnclosed();
    const { done, value: line } = await next;
    if (done || (mayEndUnclosed && isCommand(line))) yield* takeUnclosed();
    if (done) return;
    isContinued = splitter.openValue !== undefined && (isContinued || !isIgnored(line));
    const command = splitter.add(line);
    if (command !== undefined) yield command;
  }
}

/** Splits at CR, LF and CRLF. Readline also splits at U+2028 and U+2029 in some Node.js versions. */
async function* readLines(input: NodeJS.ReadStream): AsyncGenerator<string, void> {
  let unfinished = '';
  let followsReturn = false;
  for await (const read of input.setEncoding('utf8')) {
    const text = String(read);
    const lines = text.slice(followsReturn && text.startsWith('\n') ? 1 : 0).split(/\r\n?|\n/);
    followsReturn = text.endsWith('\r');
    lines[0] = unfinished + lines[0];
    unfinished = lines.pop() ?? '';
    yield* lines;
  }
  if (unfinished !== '') yield unfinished;
}

function isLate(clock: Clock, line: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const timer = clock.schedule(lookaheadMs, () => resolve(true));
    line.then(() => resolve(false), reject).finally(() => timer.cancel());
  });
}

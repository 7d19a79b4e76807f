/**
 * Runs console lines. The syntax is the CLI's, with three shortcuts: a trailing consistency level,
 * a leading `explain`, and a leading `help`.
 */
import { QuorateError } from '../../base/quorate-error.ts';
import { consistencyLevels } from '../../model/choices.ts';
import { clientCommands } from '../commands/client-commands.ts';
import type { Command, Word } from '../framework/command.ts';
import { runWords } from '../framework/command-line.ts';
import {
  describeError,
  type ExitCode,
  exitCodeOf,
  exitCodes,
  usageError,
} from '../framework/exit-code.ts';
import { visible } from '../framework/terminal.ts';
import { consoleCommands } from './console-commands.ts';
import type { ConsoleSession } from './console-session.ts';
import { splitWords } from './console-words.ts';

/** Enough for a quoted 1 MiB value. */
const lineLengthMax = 2 * 1024 * 1024;

/** Runs a line. Never throws. @returns the exit code of its command. */
export async function runLine(session: ConsoleSession, line: string): Promise<ExitCode> {
  try {
    if (line.length > lineLengthMax) {
      throw usageError(
        `the line has ${line.length} characters, but ${lineLengthMax} is the maximum`,
      );
    }
    if (/^\s*(#|$)/.test(line)) return exitCodes.ok;
    return await session.run(() => runConsoleWords(session, splitWords(line)));
  } catch (thrown: unknown) {
    const error = QuorateError.from(thrown);
    for (const text of describeConsoleError(error, session)) session.say(text);
    return exitCodeOf(error);
  }
}

function runConsoleWords(session: ConsoleSession, words: readonly Word[]): Promise<ExitCode> {
  const [first = plain(''), second, ...others] = words;
  const verb = first.text.toLowerCase();
  const { settings } = session;
  const isInteractive = session.terminal !== undefined;
  const commands = commandsOf(session);
  const init = { commands, hints, session, settings, isConsole: true, isInteractive };
  if (verb === 'explain' && second !== undefined && !/^(on|off)$/i.test(second.text)) {
    return runWords([plain(second.text.toLowerCase()), plain('--explain'), ...others], init);
  }
  return runWords([plain(verb), ...words.slice(1)], init);
}

function plain(text: string): Word {
  return { text, isQuoted: false };
}

function commandsOf(session: ConsoleSession): readonly Command[] {
  return [...clientCommands, ...consoleCommands(session)];
}

const hints = [
  'help <command> explains a command. Quote text with spaces, except JSON.',
  'Keys are text or numbers; hex:00ff is a key of bytes.',
];

/** Completes the last word of a line, in the form that readline expects. */
export function completeLine(
  session: ConsoleSession,
  line: string,
): [completions: string[], completed: string] {
  const names = [...commandsOf(session).flatMap((command) => command.names), 'help'];
  const [verb = '', ...rest] = line.trimStart().split(/\s+/);
  const wordsAfter: Readonly<Record<string, readonly string[]>> = {
    level: consistencyLevels,
    explain: ['on', 'off', 'get', 'put', 'delete'],
    help: names,
    use: [...session.nodes.keys()],
    display: [...session.nodes.keys()],
  };
  const partial = rest.at(-1) ?? verb;
  const words = rest.length === 0 ? names : rest.length === 1 ? (wordsAfter[verb] ?? []) : [];
  const found = words.filter((word) => word.toLowerCase().startsWith(partial.toLowerCase()));
  return [found.map((word) => `${word} `), partial];
}

/**
 * Describes an error and the next step. "Not enough replicas available" deliberately matches the
 * original system's console.
 */
function describeConsoleError(error: QuorateError, session: ConsoleSession): readonly string[] {
  const { code, details } = error;
  if (code === 'CANCELLED') return [error.message];
  if (code === 'NOT_ENOUGH_REPLICAS' && !error.mayHaveApplied) {
    const { required, alive, replicas } = details;
    const states = replicas === undefined ? '' : ` (${replicas})`;
    return [
      `Not enough replicas available: ${required} needed, ${alive} can be reached${states}`,
      'nothing was changed; try a lower level, or try again later.',
    ];
  }
  if (code === 'CONNECTION_FAILED') {
    const reason = visible(String(details['reason'] ?? error.message));
    return [
      `${session.coordinator} is not responding (${reason})`,
      error.mayHaveApplied
        ? 'the write may have been applied; read the key before you write it again.'
        : 'nothing was changed.',
      session.isMoving
        ? 'the next command will go through another node.'
        : 'the console reconnects automatically; "use" switches to another coordinator.',
    ];
  }
  // Adapt CLI messages: drop the program name, and suggest `use` instead of -s.
  return describeError(error).map((line) =>
    visible(line.replace(/^quorate: /, '').replace('-s names', '"use" names')),
  );
}

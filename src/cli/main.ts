/**
 * Entry point of the `quorate` command. Importing it runs `process.argv` and sets the exit code.
 * The process exits quietly if stdout is closed early, as by `head`, unless it has begun to write
 * or is running a console script.
 */

import { Execution } from '../base/execution.ts';
import { QuorateError } from '../base/quorate-error.ts';
import { settingsOfEnvironment } from '../config/settings.ts';
import { allCommands } from './all-commands.ts';
import { versionCommand } from './commands/version-command.ts';
import { closedOutput } from './framework/closed-output.ts';
import { runWords } from './framework/command-line.ts';
import {
  describeError,
  type ExitCode,
  exitCodeOf,
  exitCodes,
  exitCodesHelp,
} from './framework/exit-code.ts';
import { commandLineSession } from './framework/session.ts';
import { say } from './framework/terminal.ts';

const execution = new Execution();

process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') {
    // Exiting after the first write would report success with some of the writes not made.
    if (closedOutput.endsProcess && !execution.mayHaveApplied) process.exit();
    return closedOutput.noteClosed();
  }
  say(`quorate: cannot write the output: ${error.message}`);
  // The lost output may have acknowledged a write.
  process.exit(exitCodes.uncertain);
});
// Nodes and launchers keep running if logging fails, for example on a full disk.
process.stderr.on('error', () => undefined);

try {
  process.exitCode = await runCommand(process.argv.slice(2));
} catch (thrown: unknown) {
  const error = QuorateError.from(thrown);
  for (const line of describeError(error)) say(line);
  process.exitCode = exitCodeOf(error);
}

async function runCommand(words: readonly string[]): Promise<ExitCode> {
  if (/^(--version|-v|-V)$/.test(words.join(' ')))
    return versionCommand.run({}, commandLineSession, execution);
  return runWords(
    words.map((text) => ({ text, isQuoted: false })),
    {
      commands: allCommands,
      hints: ['quorate help <command> explains a command.', ...exitCodesHelp],
      session: commandLineSession,
      settings: settingsOfEnvironment(process.env),
      isConsole: false,
      execution,
    },
  );
}

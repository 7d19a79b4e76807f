import type { Command } from '../../../src/cli/framework/command.ts';
import { runWords } from '../../../src/cli/framework/command-line.ts';
import { commandLineSession } from '../../../src/cli/framework/session.ts';
import type { Settings } from '../../../src/config/settings.ts';

export interface LineResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a command line in this process and captures its output. Spaces separate the words. */
export async function runLine(
  commands: readonly Command[],
  line: string,
  settings: Settings = {},
  isConsole = false,
): Promise<LineResult> {
  const stdout: string[] = [];
  const stderr: string[] = [];
  const session = {
    ...commandLineSession,
    isConsole,
    print: (text: string) => void stdout.push(text),
    say: (text: string) => void stderr.push(text),
  };
  const words = line.split(' ').map((text) => ({ text, isQuoted: false }));
  const code = await runWords(words, { commands, hints: [], session, settings, isConsole });
  return { code, stdout: stdout.join('\n'), stderr: stderr.join('\n') };
}

import { shortCommands } from './commands/short-commands.ts';
import type { Command, Word } from './framework/command.ts';
import { type LineInit, parseWords } from './framework/command-line.ts';

/** Loads the commands that a line needs. Loading all of them takes longer than a request. */
export async function loadCommands(
  words: readonly Word[],
  init: Omit<LineInit, 'commands'>,
): Promise<readonly Command[]> {
  if (isShortLine(words, { ...init, commands: shortCommands })) return shortCommands;
  return (await import('./all-commands.ts')).allCommands;
}

/** Whether the line is valid and has the same meaning without the other commands. */
function isShortLine(words: readonly Word[], init: LineInit): boolean {
  // A config file may be a pipe, which can be read only once.
  if ('config' in init.settings || words.some(({ text }) => text.startsWith('--config')))
    return false;
  if (!init.commands.some(({ names }) => names.includes(words[0]?.text ?? ''))) return false;
  try {
    parseWords(words, init);
    return true;
  } catch {
    // A variable that looks misspelled may belong to another command.
    return false;
  }
}

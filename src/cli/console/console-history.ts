/**
 * The history that all consoles share, newest first, in a file that only its owner can read. The
 * console still works if the file is inaccessible.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

/** The maximum number of lines in the history. */
export const historyLengthMax = 1_000;
/** Longer lines are not recorded. */
const lineLengthMax = 1_000;

/** Where the history is: in XDG_STATE_HOME if that is set, otherwise in the home folder. */
export function historyPath(environment: Readonly<Record<string, string | undefined>>): string {
  const state = environment['XDG_STATE_HOME'];
  return state ? join(state, 'quorate_history') : join(homedir(), '.quorate_history');
}

/** The lines of a history file, newest first; none if there is no file. */
export function readHistory(path: string): string[] {
  try {
    const lines = readFileSync(path, 'utf8').split('\n');
    return lines.filter((line) => line !== '').slice(0, historyLengthMax);
  } catch {
    return [];
  }
}

/** Prepends a line, rereading the file to keep the entries of other consoles. */
export function addToHistory(path: string, line: string): void {
  if (line.trim() === '' || line.length > lineLengthMax) return;
  const others = readHistory(path).filter((other) => other !== line);
  const kept = [line, ...others].slice(0, historyLengthMax);
  try {
    writeFileSync(path, kept.map((each) => `${each}\n`).join(''), { mode: 0o600 });
  } catch {
    // In a read-only home folder the console works, but has no lasting history.
  }
}

/**
 * The process warnings of adapters. Unlike the client, adapters do not reject settings that they
 * cannot apply, because programs written against earlier releases pass them.
 */

import { warnOnce } from '../keys/warn-once.ts';

/**
 * Warns of each option that is set but not `known`, and of an argument that is not an object.
 *
 * @param hint tells the user what is supported.
 */
export function warnOfIgnoredOptions(
  subject: string,
  options: unknown,
  known: readonly string[],
  hint: string,
): void {
  const warn = (ignored: string): void =>
    warnOnce('QUORATE_OPTION_IGNORED', `${subject} ignores ${ignored}: ${hint}`);
  if (options === undefined || options === null) return;
  if (typeof options !== 'object') return warn(`a ${typeof options} in place of options`);
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !known.includes(name)) warn(`the option "${name}"`);
  }
}

/**
 * Warns of a prefix that is not text, such as an options object. Its string form stays in use,
 * because existing keys are stored under it.
 */
export function warnOfNonTextPrefix(subject: string, prefix: unknown): void {
  if (typeof prefix === 'string') return;
  const message = `${subject} expects a string as its prefix: it ignores any options in that argument and prefixes keys with the argument's string form`;
  warnOnce('QUORATE_OPTION_IGNORED', message);
}

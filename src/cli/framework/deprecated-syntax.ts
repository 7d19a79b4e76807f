/**
 * Command syntax of the first release that scripts may still use. Each shim applies only where the
 * current syntax would reject the line, or on request. Where the two conflict, the current meaning wins
 * and the user gets a warning.
 */
import { quote } from '../../base/quote.ts';
import { booleanOf, parseBoolean } from '../../model/choices.ts';
import { formatKey } from '../../server/config/key-spelling.ts';
import type { Warn } from '../../server/config/source-line.ts';
import type { Command, Flag, Word } from './command.ts';
import { usageError } from './exit-code.ts';
import { findFlag, keyArgument } from './flags.ts';

/**
 * Rewrites `--json true` as `--json=true` when the line would otherwise have an argument too many.
 *
 * @param argumentCount the number of arguments if no switch takes the word after it.
 * @deprecated Write `--switch=true` or `--switch=false`.
 */
export function joinSwitchValues(
  words: readonly Word[],
  argumentCount: number,
  command: Command,
  warn: Warn,
): readonly Word[] {
  const positionals = Object.values(command.positionals);
  const hasOptional = argumentCount > positionals.filter((each) => each.isRequired).length;
  // `get 7 --explain false` already means two keys.
  let surplus = command.names[0] === 'get' ? 0 : argumentCount - positionals.length;
  const joined: Word[] = [];
  for (const word of words) {
    const flag = switchBefore(word, joined.at(-1), command);
    if (flag !== undefined && surplus-- > 0) {
      joined.splice(-1, 1, joinSwitch(flag, word.text, warn));
      continue;
    }
    // `put k --json true` stores the value true, and 0 and 1 are common keys.
    if (flag !== undefined && hasOptional && flag !== '--json' && /\D/.test(word.text)) {
      warn(`"${word.text}" is read as an argument: to set the flag, write ${flag}=${word.text}`);
    }
    joined.push(word);
  }
  return joined;
}

/** The switch that a boolean word directly follows. */
function switchBefore(
  word: Word,
  previous: Word | undefined,
  { flags }: Command,
): string | undefined {
  if (word.isQuoted || previous?.isQuoted !== false) return undefined;
  const isSwitch = findFlag(previous.text, flags)?.flag.isSwitch && previous.text !== '--prefix';
  return isSwitch && booleanOf(word.text) !== undefined ? previous.text : undefined;
}

function joinSwitch(flag: string, value: string, warn: Warn): Word {
  const text = `${flag}=${value}`;
  const advice = `if ${value} is an argument, put ${flag} last; to turn the flag ${booleanOf(value) ? 'on' : 'off'}, write ${text}`;
  if (!/^(true|false)$/i.test(value))
    throw usageError(`"${flag} ${value}" is ambiguous: ${advice}`);
  if (/^--dry-?run=false$/i.test(text)) warn(`"${flag} ${value}" is not a dry run: ${advice}`);
  return { text, isQuoted: false };
}

/**
 * Whether a console line such as `get -k` or `put k -v` needs its dashed words as key or value.
 *
 * @deprecated Quote the word, or put it after `--`.
 */
export function needsDashedArguments(argumentCount: number, { positionals }: Command): boolean {
  return 'key' in positionals && argumentCount <= Object.keys(positionals).length;
}

/** @deprecated Write text keys without `text:`. */
export const legacyKeysFlag: Flag<boolean | undefined> = {
  describe: 'deprecated: read the key text:x as x',
  group: 'General',
  isSwitch: true,
  read: (given) => (given === undefined ? undefined : parseBoolean(String(given))),
};

const textPrefix = 'text:';

/**
 * Adds `--legacy-keys` to a command that takes keys.
 *
 * @deprecated Write text keys without `text:`.
 */
export function withLegacyKeys(command: Command, warn: Warn): Command {
  if (!('key' in command.positionals)) return command;
  return {
    ...command,
    flags: { ...command.flags, legacyKeys: legacyKeysFlag },
    run: ({ key, legacyKeys, ...values }, ...rest) => {
      const convert = (text: unknown): unknown => {
        if (typeof text !== 'string' || !text.startsWith(textPrefix)) return text;
        if (legacyKeys) return keyArgument.read(formatKey(text.slice(textPrefix.length)));
        if (legacyKeys === undefined) {
          const fix = '--legacy-keys strips it, and --no-legacy-keys hides this warning';
          warn(`"${textPrefix}" is part of the key ${quote(text)}: ${fix}`);
        }
        return text;
      };
      const converted = Array.isArray(key) ? key.map(convert) : convert(key);
      return command.run({ ...values, key: converted }, ...rest);
    },
  };
}

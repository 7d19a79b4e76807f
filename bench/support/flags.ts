import { usageError } from '../../src/cli/framework/exit-code.ts';
import { readWholeNumber } from '../../src/cli/framework/readers.ts';
import { parseChoice } from '../../src/model/choices.ts';

/** Readers of the benchmarks' flags. All throw QuorateError CONFIGURATION. */

const rateMax = 1_000_000;
const percentMax = 1_000;
const numbersMax = 8;

/** Reads comma-separated words from a closed list. */
export function readChoices<Word extends string>(
  given: string,
  words: readonly Word[],
  flag: string,
): readonly Word[] {
  return [...new Set(given.split(',').map((word) => readChoice(word, words, flag)))];
}

/** Reads one word from a closed list. */
export function readChoice<Word extends string>(
  given: string,
  words: readonly Word[],
  flag: string,
): Word {
  return parseChoice(given, words, `value for ${flag}`);
}

/** Reads comma-separated whole numbers. */
export function readNumbers(given: string, flag: string, max: number): readonly number[] {
  const parts = [...new Set(given.split(','))];
  if (parts.length > numbersMax) {
    throw usageError(`${flag} ${given} has too many numbers: give at most ${numbersMax}`);
  }
  return parts.map((part) => readWholeNumber(part, flag, 1, max));
}

/** An offered load: calls per second, or a fraction of the peak throughput. */
export type Rate =
  | { readonly kind: 'absolute'; readonly perSecond: number }
  | { readonly kind: 'share'; readonly ofPeak: number };

/** Reads `--rate`, such as `500` or `70%`. */
export function readRate(given: string): Rate {
  if (!given.endsWith('%')) {
    return { kind: 'absolute', perSecond: readWholeNumber(given, '--rate', 1, rateMax) };
  }
  const percent = readWholeNumber(given.slice(0, -1), '--rate', 1, percentMax);
  return { kind: 'share', ofPeak: percent / 100 };
}

/**
 * Splits `NAME=value --flag` into leading environment assignments and flags. As in a shell, quotes
 * keep spaces within a word.
 */
export function parseVariant(given: string): {
  readonly env: Readonly<Record<string, string>>;
  readonly flags: readonly string[];
} {
  const flags = (given.match(/(?:'[^']*'|"[^"]*"|\S)+/g) ?? []).map((word) =>
    word.replace(/(['"])(.*?)\1/g, '$2'),
  );
  const env: Record<string, string> = {};
  for (const [index, word] of flags.entries()) {
    const [, name, value = ''] = /^(\w+)=(.*)$/.exec(word) ?? [];
    if (name === undefined) return { env, flags: flags.slice(index) };
    env[name] = value;
  }
  return { env, flags: [] };
}

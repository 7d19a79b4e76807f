import { usageError } from '../../src/cli/framework/exit-code.ts';
import { readWholeNumber } from '../../src/cli/framework/readers.ts';
import { parseChoice } from '../../src/model/choices.ts';
import { unaryInFlightMax } from '../load/load-clients.ts';
import type { Intensity, OpenIntensity } from '../load/load-spec.ts';

/** Readers of the benchmarks' flags. All throw QuorateError CONFIGURATION. */

const inFlightDefault = '1,16,64';
const inFlightMax = 16_384;
const rateMax = 1_000_000;
const percentMax = 1_000;
const numbersMax = 8;

/** Reads comma-separated words from a closed list. */
export function readChoices<Word extends string>(
  given: string,
  words: readonly Word[],
  flag: string,
): readonly Word[] {
  return distinct(given.split(',').map((word) => readChoice(word, words, flag)));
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
  return partsOf(given, flag).map((part) => readWholeNumber(part, flag, 1, max));
}

/** Parses rates, given as calls per second or as percentages of peak throughput. */
export function readRates(given: string): readonly OpenIntensity[] {
  return partsOf(given, '--rate').map(readRate);
}

/** Parses one rate. */
export function readRate(given: string): OpenIntensity {
  if (!given.endsWith('%')) {
    return { kind: 'open', perSecond: readWholeNumber(given, '--rate', 1, rateMax) };
  }
  const percent = readWholeNumber(given.slice(0, -1), '--rate', 1, percentMax);
  return { kind: 'share', ofPeak: percent / 100 };
}

/** Parses the load intensities, in the order in which they run. */
export function readIntensities(given: {
  readonly inFlight: string | undefined;
  readonly rate: string | undefined;
  readonly path: 'unary' | 'pipelined';
}): readonly Intensity[] {
  const rates = given.rate === undefined ? [] : readRates(given.rate);
  const isRelative = rates.some(({ kind }) => kind === 'share');
  if (rates.length > 0 && given.inFlight !== undefined && !isRelative) {
    throw usageError('--rate and --in-flight both set the load: give only one of them');
  }
  if (rates.length > 0 && !isRelative) return rates;
  const closed = readNumbers(given.inFlight ?? inFlightDefault, '--in-flight', inFlightMax);
  const highest = Math.max(...closed);
  if (given.path === 'unary' && highest > unaryInFlightMax) {
    throw usageError(
      `--in-flight ${highest} exceeds the limit of ${unaryInFlightMax} unary calls per connection: use more --connections, or --path pipelined`,
    );
  }
  return [...closed.map((inFlight) => ({ kind: 'closed', inFlight }) as const), ...rates];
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

function partsOf(given: string, flag: string): readonly string[] {
  const parts = distinct(given.split(','));
  if (parts.length <= numbersMax) return parts;
  throw usageError(`${flag} ${given} has too many numbers: give ${numbersMax} at highest`);
}

function distinct<Item>(items: readonly Item[]): readonly Item[] {
  return [...new Set(items)];
}

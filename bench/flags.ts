import { type ParseArgsConfig, parseArgs } from 'node:util';
import { QuorateError } from '../src/base/quorate-error.ts';
import { readWholeNumber } from '../src/cli/framework/readers.ts';
import { parseChoice } from '../src/model/choices.ts';
import type { Intensity, OpenIntensity } from './get-put-plan.ts';
import { unaryInFlightMax } from './load-clients.ts';

/** Readers of the benchmarks' flags. All throw QuorateError CONFIGURATION. */

const inFlightDefault = '1,16,64';
const inFlightMax = 16_384;
const rateMax = 1_000_000;
const percentMax = 1_000;
const numbersMax = 8;

/** Parses the command line, reporting an unknown or incomplete flag as a usage error. */
export function parseFlags<Config extends ParseArgsConfig>(
  config: Config,
): ReturnType<typeof parseArgs<Config>> {
  try {
    return parseArgs(config);
  } catch (error: unknown) {
    throw refused(error instanceof Error ? error.message : String(error));
  }
}

/** Reads comma-separated words from a closed list. */
export function readChoices<Word extends string>(
  given: string,
  words: readonly Word[],
  flag: string,
): readonly Word[] {
  return different(given.split(',').map((word) => readChoice(word, words, flag)));
}

/** Reads one such word. */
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
  return partsOf(given, '--rate').map((part) =>
    part.endsWith('%')
      ? {
          kind: 'share',
          ofClosed: readWholeNumber(part.slice(0, -1), '--rate', 1, percentMax) / 100,
        }
      : { kind: 'open', perSecond: readWholeNumber(part, '--rate', 1, rateMax) },
  );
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
    throw refused('--rate and --in-flight both set the load: give only one of them');
  }
  if (rates.length > 0 && !isRelative) return rates;
  const closed = readNumbers(given.inFlight ?? inFlightDefault, '--in-flight', inFlightMax);
  const most = Math.max(...closed);
  if (given.path === 'unary' && most > unaryInFlightMax) {
    throw refused(
      `--in-flight ${most} is more than the ${unaryInFlightMax} that a connection carries: use more --connections, or --path pipelined`,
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
  const parts = different(given.split(','));
  if (parts.length <= numbersMax) return parts;
  throw refused(`${flag} ${given} has too many numbers: give ${numbersMax} at most`);
}

function different<Item>(items: readonly Item[]): readonly Item[] {
  return [...new Set(items)];
}

function refused(message: string): QuorateError {
  return new QuorateError('CONFIGURATION', {}, message);
}

import { QuorateError } from '../base/quorate-error.ts';
import { quote } from '../base/quote.ts';
import { mayContainSecret } from '../base/redact.ts';

/** Parses and formats durations: `500ms`, `1.5s`, `1h30m`, `10 min` or ISO 8601 (`PT10M`). */

const units: readonly (readonly [names: RegExp, unitMs: number])[] = [
  [/^(ms|msecs?|millis|milliseconds?)$/i, 1],
  [/^(s|secs?|seconds?)$/i, 1_000],
  [/^(m|mins?|minutes?)$/i, 60_000],
  [/^(h|hrs?|hours?)$/i, 3_600_000],
  [/^(d|days?)$/i, 86_400_000],
  [/^(w|wks?|weeks?)$/i, 604_800_000],
];

const termPattern = /(\d+(?:\.\d+)?|\.\d+)\s*([a-z]*)(?:,?\s+)?/giy;
const isoPattern = /^P((?:[\d.]+[WD])*)(?:T((?:[\d.]+[HMS])+))?$/i;
/** A leading capital M means months in ISO 8601 and systemd, so it is not read as minutes. */
const calendarPattern = /^[\d.]+\s*M\b|^[Pp][^Tt]*[YMym]|\d\s*([Yy]|[Mm][Oo])/;
const syntaxAdvice = 'write a number and its unit, such as 500ms, 2s, 10m or 1h30m';

/**
 * Parses a duration into milliseconds.
 *
 * @throws QuorateError CONFIGURATION naming the cause, unless the duration is positive and has units.
 */
export function parseDuration(text: string): number {
  const invalid = (cause: string): QuorateError => {
    const shown = mayContainSecret(text) ? syntaxAdvice : cause;
    return new QuorateError(
      'CONFIGURATION',
      { text },
      `${quote(text)} is not a duration: ${shown}`,
    );
  };
  const trimmed = text.trim();
  if (calendarPattern.test(trimmed)) {
    throw invalid('months and years vary in length; use d for days or m for minutes');
  }
  const terms = isoPattern.exec(trimmed)?.slice(1).join('') ?? trimmed;
  if (terms === '' || terms.replace(termPattern, '') !== '') throw invalid(syntaxAdvice);
  let totalMs = 0;
  let previousUnitMs = Number.POSITIVE_INFINITY;
  for (const [, amount, unit = ''] of terms.matchAll(termPattern)) {
    if (unit === '') throw invalid(`${Number(amount)} has no unit; add ms, s, m, h, d or w`);
    const [, unitMs] = units.find(([names]) => names.test(unit)) ?? [];
    if (unitMs === undefined) throw invalid(`unknown unit ${quote(unit)}; use ms, s, m, h, d or w`);
    if (unitMs >= previousUnitMs) throw invalid('use each unit once, the largest first');
    previousUnitMs = unitMs;
    totalMs += Number(amount) * unitMs;
  }
  if (Number.isFinite(totalMs) && totalMs > 0) return totalMs;
  throw invalid('it must be finite and greater than zero');
}

/** Formats milliseconds for people, in the unit that fits. */
export function formatDuration(durationMs: number): string {
  if (durationMs < 1_000) return `${round(durationMs)}ms`;
  if (durationMs < 60_000) return `${round(durationMs / 1_000)}s`;
  if (durationMs < 3_600_000) return `${round(durationMs / 60_000)}m`;
  if (durationMs < 86_400_000) return `${round(durationMs / 3_600_000)}h`;
  return `${round(durationMs / 86_400_000)}d`;
}

function round(amount: number): number {
  return Math.round(amount * 10) / 10;
}

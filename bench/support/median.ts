/** The median; NaN if there are no numbers. */
export function median(numbers: readonly number[]): number {
  const sorted = [...numbers].sort((left, right) => left - right);
  const upper = sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
  const lower = sorted[Math.ceil(sorted.length / 2) - 1] ?? Number.NaN;
  return (lower + upper) / 2;
}

/** The median, ignoring `undefined` and NaN; `undefined` if no number remains. */
export function medianOf(numbers: readonly (number | undefined)[]): number | undefined {
  const known = numbers.flatMap((number) => number ?? []).filter((number) => !Number.isNaN(number));
  return known.length === 0 ? undefined : median(known);
}

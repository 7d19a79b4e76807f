/** Formats ascending numbers, as in `0-51, 60`. */
export function formatRanges(numbers: readonly number[], separator: string): string {
  const firsts = numbers.filter((number, index) => numbers[index - 1] !== number - 1);
  const lasts = numbers.filter((number, index) => numbers[index + 1] !== number + 1);
  return firsts
    .map((first, index) => (first === lasts[index] ? first : `${first}-${lasts[index]}`))
    .join(separator);
}

/** Finds the known word that a misspelled command, flag or setting was probably meant to be. */

/** The candidate with the smallest edit distance, if that is small enough to be a typo. */
export function nearest(typed: string, candidates: readonly string[]): string | undefined {
  const word = lettersOf(typed);
  const editsMax = word.length <= 5 ? 1 : Math.max(2, Math.floor(word.length / 4));
  const [best] = candidates
    .filter((candidate) => Math.abs(lettersOf(candidate).length - word.length) <= editsMax)
    .map((candidate) => ({ candidate, edits: editDistance(word, lettersOf(candidate)) }))
    .sort((left, right) => left.edits - right.edits);
  return best !== undefined && best.edits <= editsMax ? best.candidate : undefined;
}

const genericAffixes =
  /^(quorate|enable|auth|tls|no)(?=.{3})|(file(name|path)?|path|list|enabled)$/g;

/** Like {@link nearest}, and also matches longer and shorter forms: `user-file`, `cert`. */
export function similarSetting(typed: string, names: readonly string[]): string | undefined {
  const stem = lettersOf(typed).replace(genericAffixes, '');
  const overlaps = (name: string): boolean =>
    (stem.length >= 4 && name.startsWith(stem)) || (name.length >= 5 && stem.startsWith(name));
  return (
    nearest(typed, names) ?? nearest(stem, names) ?? names.find((name) => overlaps(lettersOf(name)))
  );
}

function lettersOf(word: string): string {
  return word.toLowerCase().replace(/[-_.\s]/g, '');
}

/** Optimal string alignment distance: a transposition counts as one edit. */
function editDistance(from: string, to: string): number {
  const rows: number[][] = [];
  const at = (row: number, column: number): number =>
    rows[row]?.[column] ?? Math.max(row, column) + 1;
  for (let row = 0; row < from.length; row++) {
    const distances: number[] = [];
    rows.push(distances);
    for (let column = 0; column < to.length; column++) {
      const isSwap = from[row] === to[column - 1] && from[row - 1] === to[column];
      distances[column] = Math.min(
        at(row - 1, column) + 1,
        at(row, column - 1) + 1,
        at(row - 1, column - 1) + Number(from[row] !== to[column]),
        isSwap ? at(row - 2, column - 2) + 1 : Number.POSITIVE_INFINITY,
      );
    }
  }
  return at(from.length - 1, to.length - 1);
}

import type { Random } from '../../src/runtime/random.ts';

/** How a load's calls are distributed over its keys. */
export type Distribution = 'uniform' | 'zipf';

/** As in YCSB. With 1,000 keys, the most popular one receives an eighth of the calls. */
const zipfExponent = 0.99;

/** Returns a generator of key numbers below `count`. Zipf favors the lowest numbers. */
export function chooseKeys(
  random: Random,
  distribution: Distribution,
  count: number,
): () => number {
  if (distribution === 'zipf') return chooseByZipf(random, count);
  return () => Math.floor(random.fraction() * count);
}

/**
 * Chooses the key of rank r with a probability proportional to r^-0.99. Setup is linear in the
 * number of keys, and each choice takes constant time. See Gray et al., "Quickly generating
 * billion-record synthetic databases" (1994).
 */
function chooseByZipf(random: Random, count: number): () => number {
  let zeta = 0;
  for (let rank = 1; rank <= count; rank++) zeta += rank ** -zipfExponent;
  const second = 0.5 ** zipfExponent;
  const exponent = 1 / (1 - zipfExponent);
  const eta = (1 - (2 / count) ** (1 - zipfExponent)) / (1 - (1 + second) / zeta);
  return () => {
    const fraction = random.fraction();
    const scaled = fraction * zeta;
    if (scaled < 1 || count === 1) return 0;
    if (scaled < 1 + second || count === 2) return 1;
    return Math.min(Math.floor(count * (eta * fraction - eta + 1) ** exponent), count - 1);
  };
}

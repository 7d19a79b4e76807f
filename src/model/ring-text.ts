import { partitionerNamed, partitionerNames, tokenCount } from './partitioner.ts';
import { Ring, type RingChange, type TokenPlace } from './ring.ts';

/**
 * A ring as text, as nodes send and store it: JSON in which equal neighbours are written once. With ten
 * nodes it takes some 2 KiB.
 */
export function formatRing(ring: Ring): string {
  const { addresses, epoch, partitioner, replicationFactor, origin, change, owners, places } = ring;
  return JSON.stringify({
    epoch,
    partitioner: partitioner.name,
    replicationFactor,
    origin,
    addresses,
    owners: runsOf(owners),
    change: change && { ...change, owners: runsOf(change.owners) },
    places: runsOf(places),
    versionBaseline: ring.versionBaseline === 0n ? undefined : String(ring.versionBaseline),
  });
}

/** The ring in a text of {@link formatRing}; `undefined` if it is anything else. */
export function parseRing(text: string): Ring | undefined {
  try {
    const parsed = JSON.parse(text);
    const name = partitionerNames.find((known) => known === parsed.partitioner);
    if (name === undefined || !Number.isSafeInteger(parsed.epoch)) return undefined;
    const change: RingChange | undefined = parsed.change && {
      ...parsed.change,
      owners: itemsIn(parsed.change.owners),
    };
    return new Ring({
      epoch: parsed.epoch,
      partitioner: partitionerNamed(name),
      replicationFactor: Number(parsed.replicationFactor),
      origin: String(parsed.origin),
      addresses: parsed.addresses ?? [],
      owners: itemsIn<string>(parsed.owners),
      places: itemsIn<TokenPlace>(parsed.places),
      change,
      versionBaseline: BigInt(parsed.versionBaseline ?? 0),
    });
  } catch {
    return undefined;
  }
}

/** Equal neighbours, and how many there are. */
type Run<Item> = readonly [item: Item, count: number];

function runsOf<Item>(items: readonly Item[]): readonly Run<Item>[] {
  const runs: { item: Item; text: string; count: number }[] = [];
  for (const item of items) {
    const last = runs.at(-1);
    const text = last?.item === item ? last.text : JSON.stringify(item);
    if (last?.text === text) last.count++;
    else runs.push({ item, text, count: 1 });
  }
  return runs.map(({ item, count }) => [item, count]);
}

function itemsIn<Item>(runs: readonly Run<Item>[]): readonly Item[] {
  const items = runs.flatMap(([item, count]) => {
    return Array<Item>(Math.min(count, tokenCount)).fill(item);
  });
  if (items.length !== tokenCount) throw new RangeError('a ring has 256 tokens');
  return items;
}

/** The only source of randomness outside `runtime/`, so that a seed can replay a run. */
export interface Random {
  /** A number from 0 up to, not including, 1. */
  fraction(): number;
  /** 64 random bits: unique in practice. */
  uint64(): bigint;
}

/** Makes a unique id: 128 random bits as 32 hexadecimal digits. */
export function drawId(random: Random): string {
  const halves = [random.uint64(), random.uint64()];
  return halves.map((half) => half.toString(16).padStart(16, '0')).join('');
}

/** A prefix of an id: long enough to tell ids apart, too short to impersonate a node with. */
export function shortId(id: string): string {
  return id.slice(0, 8);
}

/**
 * The total order of writes: a 64-bit hybrid logical clock, then the name of the node that made it,
 * then a number. No two writes ever have the same version.
 *
 * Only conditional writes have a number. Each takes the immediate successor of the version against
 * which its condition was evaluated, so no write can come between them (Burke et al., "Gryff", 2020).
 * Consecutive conditional writes to a key thus share a clock and node, and are called a chain.
 *
 * Hybrid logical clocks: Kulkarni et al., "Logical Physical Clocks" (2014). The upper 48 bits are
 * milliseconds since 1970, the lower 16 a counter. That does not fit into a double, so it is a
 * bigint here, fixed64 on the wire, and opaque text for clients.
 */
export interface Version {
  readonly clock: bigint;
  readonly node: string;
  /** Counts the conditional writes since the write with this clock and node; omitted if 0. */
  readonly number?: number;
  /**
   * Marks the intermediate version of a batched increment: this many increments followed it in the batch that was
   * stored under this version. It appears only in responses, and is never stored or compared.
   */
  readonly laterCount?: number;
}

/** Largest number of increments in a batch: an intermediate version has three hexadecimal digits for them. */
export const batchSizeMax = 0xfff;

const counterBits = 16n;
const clockDigits = 16;

/** The greatest hybrid clock. */
export const clockMax = (1n << 64n) - 1n;

/** The first hybrid clock of a millisecond. */
export function clockAtMs(realtimeMs: number): bigint {
  return BigInt(Math.floor(realtimeMs)) << counterBits;
}

/** The milliseconds since 1970 in a hybrid clock. */
export function clockToMs(clock: bigint): number {
  return Number(clock >> counterBits);
}

/** The greater of two hybrid clocks. */
export function laterClock(left: bigint, right: bigint): bigint {
  if (left < right) return right;
  return left;
}

/** Compares two versions; `undefined`, which means never written, is the oldest. */
export function compareVersions(left: Version | undefined, right: Version | undefined): number {
  if (left === right) return 0;
  if (left === undefined) return -1;
  if (right === undefined) return 1;
  if (left.clock !== right.clock) return left.clock < right.clock ? -1 : 1;
  if (left.node === right.node) return Math.sign((left.number ?? 0) - (right.number ?? 0));
  return left.node < right.node ? -1 : 1;
}

/** The version of a clock, a node and a number. */
export function versionWith(clock: bigint, node: string, number: number): Version {
  return number === 0 ? { clock, node } : { clock, node, number };
}

/** The immediate successor of a version, or the lowest version if the key was never written. */
export function versionAfter(base: Version | undefined): Version {
  const { clock, node, number = 0 } = base ?? { clock: 0n, node: thresholdNode };
  return { clock, node, number: number + 1 };
}

/** The node name in chains of conditional writes that start at the version baseline. */
export const baselineNode = '_baseline';

/** Whether two versions go back to the same unconditional write, directly or through the baseline. */
export function haveSameRoot(held: Version, next: Version): boolean {
  if (held.clock === next.clock) return held.node === next.node;
  return next.node === baselineNode && held.number === undefined && held.clock < next.clock;
}

/** The newer of two versions. */
export function newerVersion(
  left: Version | undefined,
  right: Version | undefined,
): Version | undefined {
  return compareVersions(left, right) >= 0 ? left : right;
}

/**
 * The node name in GC threshold versions. It is not a valid name and sorts before all valid ones,
 * so a threshold is older than every write with the same clock.
 */
const thresholdNode = '!';

/**
 * No replica reports this version, so a condition on it never holds. It needs a node name because
 * peers reject a version without one.
 */
export const unmatchedVersion: Version = { clock: 0n, node: thresholdNode };

/** The version that a replica reports for an absent key under this GC threshold; none for 0. */
export function thresholdVersion(clock: bigint): Version | undefined {
  return clock === 0n ? undefined : { clock, node: thresholdNode };
}

/** Whether a version is synthesized from a GC threshold. It marks an absent key, not a write. */
export function isThresholdVersion(version: Version | undefined): boolean {
  return version?.node === thresholdNode && version.number === undefined;
}

/** Parses the version in a client's condition. An intermediate version is valid, but has always been replaced. */
export function parseExpectedVersion(text: string): Version | undefined {
  return (
    parseVersion(text) ?? (parseVersion(text.replace(/!0[0-9a-f]{3}$/, '')) && unmatchedVersion)
  );
}

/** Parses a stored version as {@link formatVersion} returns it; `undefined` for any other text. */
export function parseVersion(text: string): Version | undefined {
  const [, clock, node, length = '0', digits = ''] =
    /^([0-9a-f]{16})-([A-Za-z0-9._-]{1,63}|!)(?:!([1-9a-e])([1-9a-f][0-9a-f]*))?$/.exec(text) ?? [];
  if (clock === undefined || node === undefined) return undefined;
  const number = Number.parseInt(`0${digits}`, 16);
  const isNumber = digits.length === Number.parseInt(length, 16) && Number.isSafeInteger(number);
  return isNumber ? versionWith(BigInt(`0x${clock}`), node, number) : undefined;
}

/**
 * Formats a version so that text order matches version order; empty for "never written". The number
 * is prefixed by `!`, which sorts before every character of a node name, and by its digit count.
 */
export function formatVersion(version: Version | undefined): string {
  if (version === undefined) return '';
  const { clock, node, number, laterCount } = version;
  if (laterCount !== undefined && number !== undefined) {
    // Sorts after the previous version and before the stored one.
    const step = (batchSizeMax - laterCount).toString(16).padStart(4, '0');
    return `${formatVersion(versionWith(clock, node, number - 1))}!${step}`;
  }
  const root = `${clock.toString(16).padStart(clockDigits, '0')}-${node}`;
  if (number === undefined) return root;
  const digits = number.toString(16);
  return `${root}!${digits.length.toString(16)}${digits}`;
}

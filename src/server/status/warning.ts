/** The kinds of warnings, which label the metric `quorate_warning`. */
export const warningKinds = [
  'access',
  'address',
  'blocked',
  'certificate',
  'client-certificate',
  'clock',
  'data',
  'disk',
  'gc',
  'missing-users',
  'open-access',
  'overload',
  'zookeeper',
] as const;

/** A condition that needs an operator, although requests may all succeed. */
export interface Warning {
  /** One of {@link warningKinds}; newer releases may add others. */
  readonly kind: string;
  /** Names the affected node, the cause and the remedy. */
  readonly message: string;
}

const lengthMax = 500;

/** Gives messages a kind, and drops the absent ones. */
export function warningsOf(
  kind: (typeof warningKinds)[number],
  messages: readonly (string | false | undefined)[],
): readonly Warning[] {
  return messages.flatMap((message) => (message ? { kind, message } : []));
}

/** Truncates text that may come from a peer, and replaces its control characters. */
export function printable(text: string): string {
  const shown = text.slice(0, lengthMax).replace(/[\p{C}\p{Zl}\p{Zp}]/gu, '?');
  return text.length > lengthMax ? `${shown}…` : shown;
}

/** The warnings as they appear in DescribeClusterResponse. */
export function distinctWarnings(all: readonly Warning[]): {
  warnings: string[];
  warningKinds: string[];
} {
  return {
    warnings: [...new Set(all.map(({ message }) => printable(message)))],
    warningKinds: [...new Set(all.map(({ kind }) => printable(kind)))],
  };
}

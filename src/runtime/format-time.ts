/** Formats milliseconds since 1970 as ISO 8601 in UTC, or as a number if out of range. */
export function formatTime(realtimeMs: number): string {
  const date = new Date(realtimeMs);
  return Number.isNaN(date.getTime()) ? String(realtimeMs) : date.toISOString();
}

/** A time on a day that every month has. Other times are checked by formatting, which is slow. */
const alwaysValidTime =
  /^\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|1\d|2[0-8])T(?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d\.\d{3}Z$/;

/** Parses an ISO 8601 time as {@link formatTime} writes it; `undefined` for any other text. */
export function parseTime(text: string): number | undefined {
  const realtimeMs = Date.parse(text);
  return alwaysValidTime.test(text) || formatTime(realtimeMs) === text ? realtimeMs : undefined;
}

/** Parses an ISO 8601 time with a zone, such as `2030-01-31T12:00:00Z`; `undefined` if invalid. */
export function parseZonedTime(text: string): number | undefined {
  const [, day] = /^(\d{4}-\d\d-\d\d)[T ][\d:.]+(Z|[+-]\d\d:?\d\d)$/.exec(text) ?? [];
  // `Date.parse` alone would accept February 30 as a day in March.
  if (parseTime(`${day}T00:00:00.000Z`) === undefined) return undefined;
  const realtimeMs = Date.parse(text);
  return Number.isNaN(realtimeMs) ? undefined : realtimeMs;
}

/** Parses a certificate time such as `Dec 17 15:37:09 2027 GMT`. */
export function parseCertificateTime(text: string): number {
  return Date.parse(text);
}

/** Converts a time to a Date, for libraries that require one. */
export function dateAt(realtimeMs: number): Date {
  return new Date(realtimeMs);
}

/** Like {@link formatTime}, but without colons, which some file systems do not allow in names. */
export function formatFileTime(timeMs: number): string {
  return formatTime(timeMs).replaceAll(':', '-');
}

/**
 * Parses times as databases and languages print them. `Date.parse` alone would guess: it reads a
 * time without a zone as local time, and 01/02/2030 as January.
 */

export const months = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ');

/** Hours east of UTC. CST, CDT, PST, IST and BST are absent because each names several zones. */
const zoneHours: ReadonlyMap<string, number> = new Map(
  Object.entries({
    ...{ Z: 0, UT: 0, UTC: 0, GMT: 0, WET: 0, WEST: 1, CET: 1, CEST: 2, EET: 2, EEST: 3 },
    ...{ EST: -5, EDT: -4, MST: -7, MDT: -6, PDT: -7 },
    ...{ JST: 9, KST: 9, AEST: 10, AEDT: 11, NZST: 12, NZDT: 13 },
  }),
);

const weekday = '(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? )?';
const year = String.raw`(?<year>\d{4})`;
const month = '(?<month>[a-z]{3})[a-z]*';
const day = String.raw`(?<day>\d\d?)`;
const fraction = String.raw`(?:[.,](?<fraction>\d+))?`;
const time = String.raw`(?<hour>\d\d?)(?<colon>[:.])(?<minute>\d\d)(?:\k<colon>(?<second>\d\d)${fraction})?(?: ?(?<half>[ap]m)\b)?`;
const zone = ' ?(?<zone>.*)';

const layouts = [
  // ISO 8601, SQL databases, Python, Go and Ruby.
  String.raw`${year}[-/](?<month>\d\d)[-/]${day}(?:[T ]${time}${zone})?`,
  String.raw`${year}(?<month>\d\d)(?<day>\d\d)T(?<hour>\d\d)(?<minute>\d\d)(?<second>\d\d)${fraction}${zone}`,
  // HTTP, email, cookies and Oracle.
  `${weekday}${day}[ -]${month}[ -]${year},? ${time}${zone}`,
  // JavaScript.
  `${weekday}${month} ${day},? ${year},? ${time}${zone}`,
  // Git and C, then Java and date(1).
  `${weekday}${month} ${day} ${time} ${year}${zone}`,
  String.raw`${weekday}${month} ${day} ${time} (?<zone>\S+) ${year}`,
].map((layout) => new RegExp(`^${layout}$`, 'i'));

/** An offset, with the zone name or monotonic reading that Rails, Java, JavaScript and Go add to it. */
const offset =
  /^(?:Z|(?:GMT|UTC|[A-Z]{3,5} )?([+-])(\d\d|\d(?!\d)):?([0-5]\d)?)(?:\[.+\]| \(.+\)| [A-Z]{3,5}| [+-]\d+)?(?: m=\S+)?$/i;
/** Seconds, milliseconds, microseconds or nanoseconds: from 2001 to 2286, their lengths differ. */
const unixTime = /^([1-9]\d{9})(?:(\d{3})(?:\d{3}){0,2}(?:\.\d+)?|\.(\d+))?$/;
const textLengthMax = 128;

/** Milliseconds since 1970, or the reason why the text names no instant. */
export function parseInstant(text: string): number | string {
  const [, seconds, milliseconds, decimals] = unixTime.exec(text) ?? [];
  if (seconds !== undefined) return Number(seconds + threeDigits(milliseconds ?? decimals));
  const spaced = text.length > textLengthMax ? '' : text.replace(/\s+/g, ' ');
  const fields = layouts.find((layout) => layout.test(spaced))?.exec(spaced)?.groups;
  if (fields === undefined) return 'is not in a known format';
  if (!fields['zone']) return 'has no time zone';
  const local = localTime(fields);
  return local === undefined ? 'is not a valid time' : inZone(local, fields['zone']);
}

function localTime(fields: Record<string, string | undefined>): Temporal.PlainDateTime | undefined {
  const { year, month = '', day, hour, minute, second = 0, fraction, half } = fields;
  const date = [year, Number(month) || months.indexOf(month.toLowerCase()) + 1, day];
  const time = [half ? hourOfDay(Number(hour), half) : hour, minute, second, threeDigits(fraction)];
  try {
    return new Temporal.PlainDateTime(
      ...([...date, ...time].map(Number) as [number, number, number]),
    );
  } catch {
    return undefined;
  }
}

function hourOfDay(hour: number, half: string): number {
  const isAfternoon = /p/i.test(half);
  if (hour > 12) return isAfternoon ? hour : Number.NaN;
  return (hour % 12) + (isAfternoon ? 12 : 0);
}

function threeDigits(fraction = ''): string {
  return fraction.padEnd(3, '0').slice(0, 3);
}

function inZone(local: Temporal.PlainDateTime, zone: string): number | string {
  const [match, sign = '+', hours = 0, minutes = 0] = offset.exec(zone) ?? [];
  const named = zoneHours.get(zone.toUpperCase());
  if (named !== undefined || (match !== undefined && Number(hours) <= 23)) {
    const eastMinutes = Number(`${sign}1`) * (Number(named ?? hours) * 60 + Number(minutes));
    return local.toZonedDateTime('UTC').epochMilliseconds - eastMinutes * 60_000;
  }
  try {
    // Only a region has a slash. Temporal would also accept ambiguous abbreviations.
    const region = zone.includes('/') ? zone : '';
    const timeMs = (disambiguation: 'earlier' | 'later'): number =>
      local.toZonedDateTime(region, { disambiguation }).epochMilliseconds;
    const earlierMs = timeMs('earlier');
    return earlierMs === timeMs('later') ? earlierMs : 'is skipped or repeated by a clock change';
  } catch {
    return 'has an unknown or ambiguous time zone';
  }
}

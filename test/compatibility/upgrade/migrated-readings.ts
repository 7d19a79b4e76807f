import type { Readings } from './golden-fixture.ts';

/** For each key that the default mapping affects, the format 1 key whose value it must have. */
const sources: Readonly<Record<string, string>> = {
  '0': 'hex:00',
  '7': 'hex:07',
  // This byte is the text "7", which now names the number 7.
  'hex:37': 'hex:07',
  '55': 'hex:37',
  '70': 'hex:46',
  '97': 'hex:61',
  '102': 'hex:66',
  '130': 'hex:82',
  '200': 'hex:c8',
  'text:200': '200',
  '250': 'hex:fa',
};

/** The expected contents of a format 1 fixture after migration or import. */
export function migratedReadings(legacy: Readings): Readings {
  const moved = Object.entries(sources).map(([key, source]) => [key, legacy[source]]);
  return { ...legacy, ...Object.fromEntries(moved) };
}

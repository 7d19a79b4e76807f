/** Availability zones: labels for groups of nodes that can fail together. */
import { QuorateError } from '../base/quorate-error.ts';
import { quote } from '../base/quote.ts';

/** The zone of each labelled node. */
export type Zones = ReadonlyMap<string, string>;

export const noZones: Zones = new Map();

/** Why a text is not a valid zone name; `undefined` if it is valid. */
export function zoneNameProblem(text: string): string | undefined {
  if (/^[A-Za-z0-9._-]{1,63}$/.test(text)) return undefined;
  return `${quote(text)} is not a zone name; use 1 to 63 of the characters A-Z a-z 0-9 . _ -`;
}

/** @throws QuorateError CONFIGURATION if the text is not a valid zone name. */
export function parseZoneName(text: string): string {
  const problem = zoneNameProblem(text);
  if (problem === undefined) return text;
  throw new QuorateError('CONFIGURATION', { text }, problem);
}

/** Formats labels as `NODE=ZONE,NODE=ZONE`. */
export function formatZones(zones: Zones): string {
  return [...zones].map(([node, zone]) => `${node}=${zone}`).join();
}

/**
 * Parses `NODE=ZONE,NODE=ZONE`. An empty zone stands for removing the label.
 *
 * @throws QuorateError INVALID_ARGUMENT
 */
export function parseZones(text: string): Zones {
  const zones = new Map<string, string>();
  for (const label of text.split(',')) {
    const [, node, zone = ''] = /^([^=]+)=(.*)$/s.exec(label) ?? [];
    if (node === undefined) {
      throw QuorateError.invalid('zones', `${quote(label)} is not NODE=ZONE, as in replica0=east`);
    }
    if (zones.has(node)) throw QuorateError.invalid('zones', `${quote(node)} is labelled twice`);
    const problem = zone === '' ? undefined : zoneNameProblem(zone);
    if (problem !== undefined) throw QuorateError.invalid('zones', problem);
    zones.set(node, zone);
  }
  return zones;
}

/** The labels of those nodes that have a zone. */
export function zonesOf(
  nodes: readonly { readonly name: string; readonly zone?: string | undefined }[],
): Zones {
  return new Map(nodes.flatMap(({ name, zone }) => (zone === undefined ? [] : [[name, zone]])));
}

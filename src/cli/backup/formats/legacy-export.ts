/**
 * Maps the keys of exports from data format 1, which stored the number n as the byte n.
 *
 * These exports have the same fields as later ones without checksums. A first pass tells the two
 * apart by the spelling, token and order of their keys, and finds the keys that would collide.
 */
import { bytesToMapKey, compareBytes } from '../../../base/bytes.ts';
import type { ImportedEntry } from '../../../client/transport/responses.ts';
import { formatKey } from '../../../config/key-spelling.ts';
import { mapLegacyKey } from '../../../config/legacy-keys.ts';
import { keyBytes } from '../../../model/key-bytes.ts';
import { murmur3 } from '../../../model/murmur3.ts';
import { byteOrderedPartitioner, hashPartitioner } from '../../../model/partitioner.ts';
import { entryFromFields, type Fields, formerTextPrefix } from '../../framework/entry-line.ts';
import { elementsOf } from './chunked.ts';
import { hasChecksum } from './export-format.ts';
import type { ImportInput } from './import-input.ts';
import { type ImportRecord, type ReadContext, UnreadableInput } from './import-item.ts';
import { recordsOf } from './json-members.ts';
import { firstRecordOf, parseRecord } from './json-record.ts';

export interface LegacyOptions {
  /** Whether the export is from data format 1; detected by default. */
  readonly legacyKeys?: boolean | undefined;
  /** Prefixes under which the application used number keys. Implies `legacyKeys`. */
  readonly numberPrefix?: readonly Uint8Array[] | undefined;
}

export type LegacyMapper = (
  fields: Fields,
  record: ImportRecord,
  context: ReadContext,
) => readonly ImportRecord[];

/**
 * Returns the key mapping for an input, or `undefined` if it needs none.
 *
 * @throws UnreadableInput if the keys depend on a data format that the file does not reveal.
 */
export async function legacyMapperFor(
  input: ImportInput,
  { numberPrefix: numberPrefixes, legacyKeys = numberPrefixes && true }: LegacyOptions,
): Promise<LegacyMapper | undefined> {
  if (legacyKeys === false || !mayBeLegacy(input.head)) return undefined;
  const survey = await surveyKeys(input, numberPrefixes ?? []);
  const isLegacy = legacyKeys ?? survey.isLegacy;
  if (isLegacy === undefined && survey.hasNumberKeys) {
    throw new UnreadableInput('its number keys depend on the release that exported it', [
      ['the first release exported it, which stored number keys as bytes', { legacyKeys: 'yes' }],
      ['a later release exported it', { legacyKeys: 'no' }],
    ]);
  }
  if (!isLegacy) return undefined;
  const isLive = (key: Uint8Array): boolean => survey.liveKeys.has(bytesToMapKey(key));
  return (fields, { line, entry }, { warn }) => {
    if (hasChecksum(fields)) return [{ line, entry }];
    const options = { isLive, numberPrefixes: numberPrefixes ?? [] };
    const { keys, isDisplaced } = mapLegacyKey(legacyKeyOf(fields, entry), options);
    if (keys.length > 1 && legacyKeys === undefined) {
      warn(
        'this export of the first release stores number keys as bytes, so 97 is imported as both "97" and "a"; --number-prefix also converts those under a prefix',
      );
    }
    if (isDisplaced) {
      warn(
        `line ${line}: the text key ${formatKey(entry.key)} collides with a number key and is imported as ${keys.map(formatKey).join()}`,
      );
    }
    return keys.map((key, index) => ({ line, entry: { ...entry, key }, isAlias: index > 0 }));
  };
}

/** Whether the start of the input looks like an export without checksums. */
export function mayBeLegacy(head: string): boolean {
  const first = firstRecordOf(head);
  return head.includes('"token"') && (typeof first === 'string' || !hasChecksum(first));
}

async function surveyKeys(input: ImportInput, prefixes: readonly Uint8Array[]): Promise<KeySurvey> {
  await input.allowRereading();
  const survey = new KeySurvey(prefixes);
  for await (const { bytes } of elementsOf(recordsOf(input))) {
    const fields = parseRecord(bytes);
    if (typeof fields === 'string') continue;
    const entry = entryFromFields(fields);
    if (typeof entry !== 'string') survey.add(fields, entry);
  }
  return survey;
}

/** Reads a key as format 1 stored it: the spellings 0 to 255 stand for a single byte. */
function legacyKeyOf({ key }: Fields, entry: ImportedEntry): Uint8Array {
  const isNumber = /^(0|[1-9]\d{0,2})$/.test(String(key)) && Number(key) <= 255;
  return isNumber ? Uint8Array.of(Number(key)) : keyBytes(entry.key);
}

/**
 * Matches the keys, without their prefix, that can collide when numbers become decimal text: a
 * single byte (a format 1 number), two or three digits (text that a number may map to), and such
 * digits after `text:` prefixes (the names to which `mapLegacyKey` moves displaced text keys).
 */
const collisionCandidate = /^(.|(text:)*\d{2,3})$/s;

/** The first pass: collects evidence of the data format, and the keys that may collide. */
class KeySurvey {
  /** The live keys that can take part in a collision: a few hundred for each prefix. */
  readonly liveKeys = new Set<string>();
  /** Whether any exported key is a number in format 1. */
  hasNumberKeys = false;
  readonly #prefixes: readonly string[];
  /** In format 1, a token is the key's first byte or the top byte of its hash. */
  readonly #legacy = new Hypothesis([(key) => key[0] ?? 0, (key) => murmur3(key) >>> 24]);
  readonly #current = new Hypothesis([byteOrderedPartitioner.tokenOf, hashPartitioner.tokenOf]);
  #hasLegacySpelling = false;
  #hasLaterFeature = false;

  constructor(prefixes: readonly Uint8Array[]) {
    this.#prefixes = ['', ...prefixes.map(bytesToMapKey)];
  }

  /** `undefined` if the file fits both data formats. */
  get isLegacy(): boolean | undefined {
    if (this.#hasLegacySpelling) return true;
    if (this.#hasLaterFeature || !this.#legacy.fitsTokens) return false;
    if (!this.#current.fitsTokens) return true;
    return this.#legacy.isSorted === this.#current.isSorted ? undefined : this.#legacy.isSorted;
  }

  add(fields: Fields, entry: ImportedEntry): void {
    const legacyKey = legacyKeyOf(fields, entry);
    const spelling = String(fields['key']);
    this.#legacy.add(legacyKey, fields['token']);
    this.#current.add(keyBytes(entry.key), fields['token']);
    // Only format 1 exports escape ambiguous text keys with `text:`.
    this.#hasLegacySpelling ||= formerTextPrefix.test(spelling);
    // Format 1 exports spell every one-byte key as a number: 97, never "a".
    const isByteAsText = legacyKey.length === 1 && /\D/.test(spelling);
    // `!` precedes the sequence number of a conditional write, which format 1 versions lack.
    const hasSequenceNumber = entry.version.includes('!');
    this.#hasLaterFeature ||= isByteAsText || hasSequenceNumber || hasChecksum(fields);
    this.hasNumberKeys ||= legacyKey.length === 1 && 'token' in fields;
    const id = bytesToMapKey(legacyKey);
    const mayCollide = this.#prefixes.some(
      (prefix) => id.startsWith(prefix) && collisionCandidate.test(id.slice(prefix.length)),
    );
    if (mayCollide && entry.value !== undefined) this.liveKeys.add(id);
  }
}

type TokenFunction = (key: Uint8Array) => number;

/**
 * Tests one interpretation of the keys, legacy or current. An unedited export is sorted under the
 * right interpretation, and a single partitioner yields the `token` field of all its records.
 */
class Hypothesis {
  isSorted = true;
  #partitioners: readonly TokenFunction[];
  #lastKey: Uint8Array = new Uint8Array();

  constructor(partitioners: readonly TokenFunction[]) {
    this.#partitioners = partitioners;
  }

  get fitsTokens(): boolean {
    return this.#partitioners.length > 0;
  }

  add(key: Uint8Array, token: unknown): void {
    this.#partitioners = this.#partitioners.filter((tokenOf) => tokenOf(key) === token);
    this.isSorted &&= compareBytes(this.#lastKey, key) < 0;
    this.#lastKey = key;
  }
}

/** Reads a JSON document: an object, an array of records, or a dump of etcd or Consul. */
import { decodeText } from '../../../base/bytes.ts';
import type { ImportedEntry } from '../../../client/transport/responses.ts';
import type { KeySpelling } from '../../../model/key-bytes.ts';
import { type Fields, parseBase64 } from '../../framework/entry-line.ts';
import {
  type ImportItem,
  itemOf,
  newEntry,
  type ReadContext,
  UnreadableInput,
} from './import-item.ts';
import { firstCharacter, type JsonText, membersOf, valuesOf } from './json-members.ts';
import { pairEntry, parseRecord, readRecord, readTuple } from './json-record.ts';
import { isLoneRecord } from './json-shape.ts';

/** @param isDetected whether an object may be one record rather than settings. */
export function* readJson(
  bytes: Buffer,
  isDetected: boolean,
  context: ReadContext,
): Iterable<ImportItem> {
  const document = { bytes, line: 1 };
  const read: RecordReader = (fields, source) => readRecord(fields, source, context);
  findMembers(document, []);
  const isObject = firstCharacter(document) === '{';
  if (isObject && isDetected && isLoneRecord(document, context.warn))
    return yield* readRecords([document], read);
  for (const member of membersOf(document)) {
    if (isObject) yield itemOf(member.line, pairEntry(member.name, member.bytes));
    else if (firstCharacter(member) === '[') yield itemOf(member.line, readTuple(member));
    else yield* readRecords([member], read);
  }
}

/** Reads the output of `etcdctl get -w json`, or only its records. */
export function* readEtcd(bytes: Buffer, { warn }: ReadContext): Iterable<ImportItem> {
  yield* readRecords(etcdRecords({ bytes, line: 1 }, warn), ({ key, value, lease }) => {
    if (lease) warn('the file does not say when etcd leases end, so leased keys will not expire');
    if (value === undefined) warn('some values are empty, as with etcdctl get --keys-only');
    const keyBytes = parseBase64(key);
    return keyBytes === undefined ? 'its key is not base64' : base64Entry(keyBytes, value);
  });
}

/** Reads the output of `consul kv export`, or of Consul's HTTP API, which capitalizes the fields. */
export function* readConsul(bytes: Buffer, { warn }: ReadContext): Iterable<ImportItem> {
  yield* readRecords(elementsOf({ bytes, line: 1 }), (fields) => {
    const { key = fields['Key'], value = fields['Value'], flags = fields['Flags'] } = fields;
    if (flags) warn('Consul flags are ignored');
    if (fields['Session']) warn('Consul sessions are ignored, so their keys will not expire');
    return typeof key === 'string' ? base64Entry(key, value) : 'it has no key';
  });
}

function etcdRecords(document: JsonText, warn: ReadContext['warn']): Iterable<JsonText> {
  const [first = document] = elementsOf(document);
  if (findMembers(first, ['create_revision']).size > 0) return elementsOf(document);
  const members = findMembers(document, ['header', 'kvs', 'more']);
  if (members.size === 0) throw new UnreadableInput('it is not the output of etcdctl get -w json');
  if (members.get('more')?.bytes.toString() === 'true') {
    warn('etcd has more keys than this file: it was written with --limit');
  }
  const records = members.get('kvs');
  return records === undefined ? [] : membersOf(records);
}

/** The elements of an array, or of the sequence that `jq '.[]'` makes of it. Rejects truncation first. */
function elementsOf(document: JsonText): Iterable<JsonText> {
  const split = firstCharacter(document) === '[' ? membersOf : valuesOf;
  for (const element of split(document)) requireContainer(element);
  return split(document);
}

type RecordReader = (fields: Fields, source: JsonText) => ImportedEntry | string | undefined;

function* readRecords(records: Iterable<JsonText>, read: RecordReader): Iterable<ImportItem> {
  for (const record of records) {
    requireContainer(record);
    const fields = parseRecord(record.bytes);
    const entry = typeof fields === 'string' ? fields : read(fields, record);
    if (entry !== undefined) yield itemOf(record.line, entry);
  }
}

/** Scans the whole document, so that a truncated one is rejected before anything is imported. */
function findMembers(document: JsonText, names: readonly string[]): ReadonlyMap<string, JsonText> {
  const isArray = firstCharacter(document) === '[';
  const found = new Map<string, JsonText>();
  for (const member of membersOf(document)) {
    if (isArray) requireContainer(member);
    else if (names.includes(member.name)) found.set(member.name, member);
  }
  return found;
}

function requireContainer(element: JsonText): void {
  if ('{['.includes(firstCharacter(element))) return;
  throw new UnreadableInput(`line ${element.line}: expected a {"key": …, "value": …} record`);
}

/** Both systems store bytes. As with an untyped HTTP body, UTF-8 without NUL becomes text. */
function base64Entry(key: KeySpelling, encoded: unknown): ImportedEntry | string {
  const bytes = parseBase64(encoded ?? '');
  if (bytes === undefined) return 'its value is not base64';
  const text = bytes.includes(0) ? undefined : decodeText(bytes);
  return newEntry(key, text === undefined ? { kind: 'bytes', bytes } : { kind: 'text', text });
}

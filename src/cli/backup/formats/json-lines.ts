import { type Chunked, mapChunks } from './chunked.ts';
import { type ImportItem, itemOf, type ReadContext, tooLong } from './import-item.ts';
import { isJsonArray, parseRecord, readRecord, readTuple } from './json-record.ts';
import type { LegacyMapper } from './legacy-export.ts';
import { isBlank, recordsOf } from './lines.ts';

/** Reads a sequence of JSON records or `[key, value]` pairs. */
export function readJsonLines(
  chunks: AsyncIterable<Buffer>,
  mapLegacy: LegacyMapper | undefined,
  context: ReadContext,
): Chunked<ImportItem> {
  const read = (bytes: Buffer, line: number): readonly ImportItem[] => {
    if (isJsonArray(bytes)) return [itemOf(line, readTuple({ bytes, line }))];
    const fields = parseRecord(bytes);
    if (typeof fields === 'string') return [{ line, problem: fields }];
    const entry = readRecord(fields, { bytes, line }, context);
    if (entry === undefined) return [];
    if (typeof entry === 'string' || mapLegacy === undefined) return [itemOf(line, entry)];
    return mapLegacy(fields, { line, entry }, context);
  };
  return mapChunks(recordsOf(chunks), function* (records) {
    for (const { bytes, number: line } of records) {
      if (bytes === undefined) yield { line, problem: tooLong };
      else if (!isBlank(bytes)) for (const item of read(bytes, line)) yield item;
    }
  });
}

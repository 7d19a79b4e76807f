import assert from 'node:assert/strict';
import { it } from 'node:test';
import { keyBytesMax, valueBytesMax } from '../../../../src/base/limits.ts';
import { checkEntry } from '../../../../src/client/transport/check-entry.ts';
import { type ImportedEntry, importedEntry } from '../../../../src/client/transport/responses.ts';
import { entryFromWire } from '../../../../src/wire/codecs/entry-proto.ts';

function problemAtNode(entry: ImportedEntry): string | undefined {
  try {
    entryFromWire(importedEntry(entry));
    return undefined;
  } catch (error: unknown) {
    return (error as Error).message;
  }
}

it('checkEntry accepts exactly the text entries that a node accepts', () => {
  const clock = '01a2833b13fe0000';
  const aroundLimit = (bytesMax: number) =>
    [0, 1].map((extra) => '€'.repeat(Math.floor(bytesMax / 3) + extra));
  const changes: readonly Partial<ImportedEntry>[] = [
    ...['', new Uint8Array(), ...aroundLimit(keyBytesMax)].map((key) => ({ key })),
    ...aroundLimit(valueBytesMax).map((text) => ({ value: { kind: 'text', text } as const })),
    ...[0, 1].map((expireTimeMs) => ({ expireTimeMs })),
    ...['n', 'n!11', '!', '!!11'].flatMap((node) =>
      [undefined, -1, 0].map((writeTimeMs) => ({ version: `${clock}-${node}`, writeTimeMs })),
    ),
  ];
  for (const change of changes) {
    const entry: ImportedEntry = {
      key: 'k',
      value: { kind: 'text', text: 'v' },
      version: `${clock}-n`,
      writeTimeMs: undefined,
      expireTimeMs: undefined,
      ...change,
    };
    assert.equal(checkEntry(entry, false), problemAtNode(entry));
  }
});

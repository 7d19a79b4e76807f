import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { checkout, outputOf } from '../../support/cli/installation.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { compareTypes } from './compare-types.ts';
import { type Declarations, readDeclarations } from './declarations.ts';
import { assertCompatible, recordedPath } from './recorded-surface.ts';

const declare = (...lines: string[]): Declarations => ({
  entries: { '.': 'index.d.ts' },
  files: { 'index.d.ts': lines.map((line) => `export ${line}`).join('\n') },
});

describe('exported types', () => {
  it('are compatible with the latest release', async () => {
    const recorded = gunzipSync(readFileSync(recordedPath('declarations.json.gz')));
    assertCompatible(await compareTypes(JSON.parse(String(recorded)), readDeclarations(checkout)));
  });

  it('compile for ES2020 without skipLibCheck', async () => {
    const flags = '--ignoreConfig --noEmit --strict --module nodenext --target es2020 --types node';
    const entries = Object.values(readDeclarations(checkout).entries);
    await outputOf(checkout, ['node_modules/.bin/tsc', ...flags.split(' '), ...entries]);
  });

  it("let an adapter take the other module format's client", async (test) => {
    const folder = temporaryFolder();
    test.after(() => folder.remove());
    const program = join(folder.path, 'mixed.mts');
    writeFileSync(
      program,
      `import type { QuorateClient } from '${checkout}/dist/cjs/src/client/index.js';
      import { keyvStore } from '${checkout}/dist/src/client/adapters/keyv.js';
      export const open = (client: QuorateClient): object => keyvStore(client);`,
    );
    const flags = '--ignoreConfig --noEmit --strict --skipLibCheck --module nodenext --types node';
    await outputOf(checkout, ['node_modules/.bin/tsc', ...flags.split(' '), program]);
  });

  it('differ by removals, narrowed inputs and widened results, but not by additions', async () => {
    const differences = await compareTypes(
      declare(
        'interface PutOptions { ttlMs?: number }',
        'type Key = string | number;',
        'declare class Client { get(): string; close(): void }',
        'interface Entry { version: string }',
        'declare function json(): void;',
      ),
      declare(
        'interface PutOptions { ttl?: number }',
        'type Key = string;',
        'declare class Client { get(): unknown; close(force?: boolean): void }',
        'interface Entry { version: string; size: number }',
      ),
    );
    const report = differences.join('\n');
    for (const expected of [
      /PutOptions removed ttlMs/,
      /Key narrowed/,
      /Client changed get/,
      /json removed/,
    ]) {
      assert.match(report, expected);
    }
    assert.doesNotMatch(report, /Entry|close/);
  });

  it('differ if a result gains a required method, which a fake or wrapper would lack', async () => {
    const returning = (result: string) =>
      declare(
        'interface View<T> { get(): T }',
        'interface Expiring<T> extends View<T> { expire(): void; touch?(): void; size: number }',
        `declare class Client { view<T>(value: T): ${result}<T>; open(): Promise<${result}<1>> }`,
        `declare function wrap(): ${result}<string> | undefined;`,
      );
    assert.deepEqual((await compareTypes(returning('View'), returning('Expiring'))).toSorted(), [
      'type . Client extended open.expire',
      'type . Client extended view.expire',
      'type . wrap extended expire',
    ]);
  });
});

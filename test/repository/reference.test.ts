import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { QuorateClient } from '../../src/client/index.ts';
import { table } from '../../tools/reference/markdown.ts';
import { referencePages } from '../../tools/reference/reference-pages.ts';
import { repositoryRoot } from '../support/docs/pages.ts';

const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');

for (const [path, render] of Object.entries(referencePages)) {
  it(`${path} matches the source`, async () => {
    assert.ok(read(path) === (await render()), `${path} is stale: run "npm run docs"`);
  });
}

it('documents every metric named in the source, including conditional ones', () => {
  const folder = 'src/server/api/metrics';
  const source = readdirSync(join(repositoryRoot, folder))
    .map((name) => read(`${folder}/${name}`))
    .join('');
  assert.deepEqual(
    new Set(read('docs/reference/metrics.md').match(/(?<=^\| `)\w+/gm)),
    new Set(source.match(/(?<=')(quorate|grpc_server)_\w+(?=')/g)),
  );
});

it('documents every client method', () => {
  const text = read('docs/reference/client-api.md');
  const missing = Object.getOwnPropertyNames(QuorateClient.prototype).filter(
    (name) => name !== 'constructor' && !text.includes(`#### QuorateClient.${name}\n`),
  );
  assert.deepEqual(missing, []);
});

it('renders every link tag, including those that span lines', () => {
  assert.doesNotMatch(read('docs/reference/client-api.md'), /\{@link/);
});

it('escapes markup in table cells but not in code spans', () => {
  assert.equal(table(['A'], [['<a>|*\n`<b>`']]), '| A |\n| --- |\n| \\<a>\\|\\* `<b>` |');
});

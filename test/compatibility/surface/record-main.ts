/**
 * `npm run baseline -- CHECKOUT`: records the public surface of a release from its clean, built
 * checkout. The record is named after the commit, so newer code can never replace it.
 */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { gzipSync } from 'node:zlib';
import { checkout, execute, outputOf } from '../../support/cli/installation.ts';
import { readDeclarations } from './declarations.ts';
import { observeBehaviour } from './observe-behaviour.ts';
import { recordedPath } from './recorded-surface.ts';

assert.ok(process.argv[2], 'usage: npm run baseline -- CHECKOUT_OF_A_RELEASE');
const source = resolve(process.argv[2]);
const changes = await outputOf(source, ['git', '--no-optional-locks', 'status', '--porcelain']);
assert.equal(changes, '', `${source} has uncommitted changes, so it is not a release`);
const release = await outputOf(source, ['git', 'rev-parse', '--short=7', 'HEAD']);

process.stderr.write(`Observing ${release} twice, to exclude facts that depend on timing...\n`);
const run = (words: readonly string[]) => execute('.', [join(source, 'bin/quorate.js'), ...words]);
const first = new Set(await observeBehaviour(source, run));
const facts = (await observeBehaviour(source, run)).filter((fact) => first.has(fact));

mkdirSync(recordedPath('.', release), { recursive: true });
writeFileSync(recordedPath('behaviour.txt', release), `${facts.join('\n')}\n`);
writeFileSync(
  recordedPath('declarations.json.gz', release),
  gzipSync(JSON.stringify(readDeclarations(source))),
);
const buf = join(checkout, 'node_modules/.bin/buf');
await outputOf(source, [
  buf,
  'build',
  '--exclude-source-info',
  '-o',
  recordedPath('proto.binpb', release),
]);

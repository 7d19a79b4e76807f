/** With a small heap, the console refuses oversized scripts instead of crashing. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { TestCluster } from '../../../src/testing/index.ts';
import { runCli } from '../../support/processes.ts';

const scripts = {
  'a quoted value': () => `put a "${'x'.repeat(8e6)}"`,
  escapes: () => `put a "${'\\n'.repeat(4e6)}"`,
  'a stray quote': () => `put a 'tis\n${`put key ${'v'.repeat(91)}\n`.repeat(1e6)}`,
  'an endless line': () => `put a ${'x'.repeat(15e7)}`,
  brackets: () => `put a ${'[ '.repeat(4e6)}${']'.repeat(4e6)}`,
  'unclosed brackets': () => `put a ${'['.repeat(8e6)}`,
  'unquoted words': () => `put a ${'x '.repeat(4e6)}`,
  'JSON elements': () => `put a '[${'{},'.repeat(3e6)}{}]' --json`,
};
let cluster: TestCluster;
before(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
});
after(() => cluster.stop());

for (const [name, script] of Object.entries(scripts)) {
  it(`refuses ${name}`, async () => {
    const options = { input: script(), env: { NODE_OPTIONS: '--max-old-space-size=128' } };
    const { code, stderr } = await runCli(['console', cluster.address('replica0')], options);
    assert.ok(code === 2 || code === 4, stderr);
    assert.match(stderr, name === 'unclosed brackets' ? /is not closed/ : /1048576|words/);
  });
}

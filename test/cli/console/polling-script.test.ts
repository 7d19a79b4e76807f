import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { it } from 'node:test';
import { PollingScript } from '../../../src/cli/console/polling-script.ts';

const file = 'get a\n'.repeat(1_000);

for (const [name, pieces, expected] of [
  ['a repeated read', ['level ONE\n', 'get a\n', 'exists b\n', 'get a\n'], true],
  ['different reads', ['get a\n', 'get b\n'], false],
  ['repeated reads after a write', ['get a\rput a 1\n', 'get a\n', 'get a\n'], false],
  ['a file of reads', [file, file], false],
] as const) {
  it(`${expected ? 'takes' : 'does not take'} ${name} for a polling loop`, async () => {
    const script = new PollingScript();
    assert.equal(await text(script.observe(Readable.from(pieces))), pieces.join(''));
    assert.equal(script.isPolling, expected);
  });
}

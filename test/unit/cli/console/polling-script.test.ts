import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { isRead, PollingScript } from '../../../../src/cli/console/polling-script.ts';

const file = 'get a\n'.repeat(1_000);
const differentReads = Array.from({ length: 12_000 }, (_, key) => `get ${key}\n`).join('');

/** Splits input inside its lines, as a pipe does. */
function split(input: string): readonly string[] {
  return input.match(/.{1,8191}/gs) ?? [];
}

for (const [name, pieces, expected] of [
  ['a repeated read', ['level ONE\n', 'get a\n', 'exists b\n', 'get a\n'], true],
  ['a repeated read after another command', ['use h:1\n', 'get a\n', 'get a\n'], false],
  ['a repeated wait', ['watch a --limit 1\n', 'watch a --limit 1\n'], false],
  ['different reads', ['get a\n', 'get b\n'], false],
  ['repeated reads after a write', ['get a\rput a 1\n', 'get a\n', 'get a\n'], false],
  ['a file of reads', [file, file], false],
  ['over 64 KiB of one read', split('get a\n'.repeat(12_000)), true],
  ['over 64 KiB of alternating reads', split('explain get a\r\nentries\r\n'.repeat(4_000)), true],
  ['64 KiB of one read', split('get a\n'.repeat(10_900)), false],
  ['over 64 KiB of different reads', split(differentReads), false],
  ['over 64 KiB of one read and a write', split(`${'get a\n'.repeat(12_000)}put a 1\n`), false],
  ['different reads that arrive in characters', [...'get a\nget b\n'], false],
] as const) {
  it(`${expected ? 'takes' : 'does not take'} ${name} for a polling loop`, async () => {
    const script = new PollingScript();
    assert.equal(await text(script.observe(Readable.from(pieces))), pieces.join(''));
    assert.equal(script.isPolling, expected);
  });
}

it('recognizes a producer that does not pause before its first long piece has run', async () => {
  const script = new PollingScript();
  const piece = 'get a\n'.repeat(10_000);
  for await (const _ of script.observe(Readable.from([piece, piece]))) {
    await setImmediate();
    assert.ok(script.isPolling);
  }
});

it('takes no writing command for a read', () => {
  for (const line of ['explain put a 1', 'ring abort', 'hints drop n', 'rpc KeyValueService/Put'])
    assert.equal(isRead(line), false, line);
  for (const line of [
    'explain get a',
    'ring',
    'hints',
    'rpc KeyValueService/Get {}',
    'rpc ClusterService/DescribeCluster',
  ])
    assert.equal(isRead(line), true, line);
});

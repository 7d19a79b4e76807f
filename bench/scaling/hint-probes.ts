/** Writes that a stopped node has missed. */
import assert from 'node:assert/strict';
import { inParallel, keysOf } from './inputs.ts';
import { commandProbe, type ProbeScope, type Suite } from './probe.ts';

const missed = {
  dimension: 'keys',
  usual: 1_000,
  streams: true,
  prepare: writeWithoutLastNode,
} as const;

async function writeWithoutLastNode(scope: ProbeScope): Promise<void> {
  await scope.stage.cluster?.nodes.at(-1)?.stop();
  const client = scope.stage.nodeClient(scope);
  await inParallel(keysOf(scope), (key) => client.put(key, { kind: 'text', text: key }));
}

export const hintSuite: Suite = {
  grow: (stage) => stage.start(),
  probes: [
    commandProbe(
      'hints (list, drop)',
      { ...missed, calls: ['ListHints', 'DropHints'] },
      async ({ quorate, size }) => {
        assert.match(await quorate(['hints']), /n2/);
        const { dropped } = JSON.parse(await quorate(['hints', 'drop', 'n2', '-o', 'json']));
        assert.equal(dropped, size);
      },
    ),
  ],
};

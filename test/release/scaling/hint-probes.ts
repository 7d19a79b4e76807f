/** Writes that a stopped node has missed. */
import assert from 'node:assert/strict';
import type { HintTargetResult } from '../../../src/client/transport/responses.ts';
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
        const waiting = async () => {
          const targets: HintTargetResult[] = JSON.parse(await quorate(['hints', '-o', 'json']));
          return targets.find(({ node }) => node === 'n2')?.count;
        };
        assert.equal(await waiting(), size);
        await quorate(['hints', 'drop', 'n2']);
        assert.equal(await waiting(), 0);
      },
    ),
  ],
};

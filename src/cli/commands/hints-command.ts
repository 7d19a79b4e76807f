import type { HintTargetResult } from '../../client/transport/responses.ts';
import { parseChoice } from '../../model/choices.ts';
import { formatDuration } from '../../model/duration.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes, usageError } from '../framework/exit-code.ts';
import { clientFlags, optional } from '../framework/flags.ts';
import { formatRanges } from '../framework/format-ranges.ts';
import { countOf } from '../framework/progress-line.ts';
import { printRows } from '../framework/table.ts';

/**
 * `quorate hints`: lists a node's hints by target, or drops those for one target.
 *
 * `-o json`: `[{node, count, bytes, oldestAgeMs, dirtyTokens, dropped}]`.
 */
export const hintsCommand = defineCommand({
  names: ['hints'],
  describe: 'Show or drop the hints stored for other nodes',
  positionals: {
    action: optional('"drop" discards the hints for a node; omit it to list hints', (text) =>
      parseChoice(text, ['drop'], 'command for hints'),
    ),
    node: optional('the node that missed the writes', String),
  },
  flags: clientFlags,
  examples: [
    ['$0 hints -s 127.0.0.1:9090', 'the hints that this node will replay'],
    ['$0 hints drop replica1', 'discard hints and mark their tokens dirty'],
  ],
  notes:
    'A hint is a write stored for a replica that missed it. A token is dirty if the replica may have missed a write for which no hint exists. Dirty tokens are repaired from the other replicas once those are reachable.',
  uncertainAdvice: 'run `quorate hints` against the same node to see what is left',
  writes: ({ action }) => action === 'drop',
  run: (args, session, execution) => {
    const dropped = args.action === undefined ? undefined : readNode(args.node);
    return session.askOne({ ...args, changesNode: dropped !== undefined }, async (client) => {
      if (dropped !== undefined) {
        const count = await execution.run(() => client.dropHints(dropped));
        session.say(
          `dropped ${countOf(count, 'hint')} for ${dropped}; the tokens are dirty until they have been copied`,
        );
      }
      const targets = await client.listHints();
      const head = ['for', 'hints', 'bytes', 'oldest', 'dropped', 'dirty tokens'];
      printRows(session, args.output, { json: targets, head, rows: targets.map(rowOf) });
      return exitCodes.ok;
    });
  },
});

function readNode(node: string | undefined): string {
  if (node !== undefined) return node;
  throw usageError('hints drop needs the name of a node, as in: quorate hints drop replica1');
}

function rowOf(target: HintTargetResult): readonly (string | number)[] {
  const { node, count, bytes, oldestAgeMs, dropped, dirtyTokens } = target;
  const oldest = oldestAgeMs === undefined ? '-' : formatDuration(oldestAgeMs);
  return [node, count, bytes, oldest, dropped, formatTokens(dirtyTokens)];
}

/** The number of tokens, and their ranges. */
export function formatTokens(tokens: readonly number[]): string {
  return tokens.length === 0 ? '-' : `${tokens.length} (${formatRanges(tokens, ' ')})`;
}

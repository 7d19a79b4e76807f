import { SystemClock } from '../../runtime/system-clock.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { clientFlags } from '../framework/flags.ts';
import { printRows } from '../framework/table.ts';

/** `quorate ping`: checks a node's readiness. `-o json`: `{node, status, milliseconds}`. */
export const pingCommand = defineCommand({
  names: ['ping'],
  describe: "Check a node's readiness and round-trip time",
  flags: clientFlags,
  examples: [
    ['$0 ping -s 127.0.0.1:9090', 'exit code 0 if it is ready, 3 if it is not'],
    ['until $0 ping; do sleep 1; done', 'wait for a node'],
  ],
  run: (args, session) =>
    session.ask(args, async (client) => {
      const clock = new SystemClock();
      // Time the second request, because the first includes connection setup.
      await client.describeCluster();
      const startMs = clock.monotonicMs();
      const { node, status } = await client.describeCluster();
      const milliseconds = Number((clock.monotonicMs() - startMs).toFixed(2));
      printRows(session, args.output, {
        json: { node, status, milliseconds },
        head: ['node', 'status', 'round trip'],
        rows: [[node, status, `${milliseconds} ms`]],
      });
      return status === 'ready' ? exitCodes.ok : exitCodes.retryable;
    }),
});

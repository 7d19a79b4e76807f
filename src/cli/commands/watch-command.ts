import { QuorateError } from '../../base/quorate-error.ts';
import { watchRequest } from '../../client/keys/range-requests.ts';
import { type Turning, WatchCall } from '../../client/keys/watch-call.ts';
import { pause } from '../../client/routing/backoff.ts';
import type { NodeClient } from '../../client/transport/node-client.ts';
import { listedAnswer } from '../../client/transport/responses.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { formatKey } from '../../server/config/key-spelling.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import {
  askFlags,
  limitFlag,
  type OutputForm,
  prefixArgument,
  toggle,
  warnOfWildcard,
} from '../framework/flags.ts';
import { entryLineOf } from '../framework/key-value-output.ts';
import { type Session, warnTo } from '../framework/session.ts';

const retryMs = 1_000;

/**
 * `quorate watch`: prints changes as they happen, until Ctrl-C, a line each as `quorate list` does. `-o json`
 * prints what a get would, and `{"watch":"restart"}` where changes were missed: then all that is there follows
 * until `{"watch":"current"}`. If the node fails, another goes on where it was.
 *
 * With `| head -1` it would end only at the second change: a program learns from writing alone that nobody reads
 * its pipe any more. So there is `--limit`.
 */
export const watchCommand = defineCommand({
  names: ['watch'],
  describe: 'Print changes as they happen, by prefix',
  positionals: { prefix: prefixArgument },
  flags: {
    ...askFlags,
    current: toggle('print what is there first'),
    limit: { ...limitFlag, describe: 'end after this many changes [default: never]' },
  },
  examples: [
    ['$0 watch config:', 'changes of all keys that begin with config:'],
    ['$0 watch config: --current -o json', 'what is there, then each change'],
    ['$0 watch job:7 --limit 1', 'waits for the next change'],
  ],
  run: async (args, session) => {
    const { prefix, current, output, limit = Number.POSITIVE_INFINITY } = args;
    warnOfWildcard(prefix, warnTo(session));
    const signal = session.isConsole ? session.interruption : interrupted();
    let printed = 0;
    const request = watchRequest('', { prefix, includeCurrent: current });
    const call = new WatchCall<string>(request, (change) => {
      const answer = listedAnswer(change);
      return entryLineOf(formatKey(answer.key), answer, output);
    });
    /** Prints what one node tells, until it ends. */
    const printNews = async (client: NodeClient) => {
      for await (const answer of call.ask(client, signal)) {
        for (const news of call.take(answer)) {
          if (typeof news !== 'string') tell(session, output, news);
          else {
            session.print(news);
            if (++printed === limit) return;
          }
        }
      }
    };
    while (!signal.aborted) {
      try {
        await session.ask(args, printNews);
        if (printed === limit) break;
      } catch (thrown: unknown) {
        const error = QuorateError.from(thrown);
        if (signal.aborted) break;
        if (!error.retryable) throw error;
        session.say(`quorate: ${error.message}; trying again`);
      }
      await pause({ clock: new SystemClock() }, retryMs, signal);
    }
    return exitCodes.ok;
  },
});

function tell(session: Session, output: OutputForm, { type }: Turning): void {
  if (output === 'json') session.print(JSON.stringify({ watch: type }));
  else session.say(`quorate: ${sentences[type]}`);
}

const sentences: Readonly<Record<Turning['type'], string>> = {
  current: 'watching; Ctrl-C ends it',
  restart: 'changes were missed: all that is there follows, and what is not among it is gone',
};

/** Aborted by Ctrl-C, which would otherwise end the process with an error for whoever called it. */
function interrupted(): AbortSignal {
  const interruption = new AbortController();
  process.once('SIGINT', () => interruption.abort());
  return interruption.signal;
}

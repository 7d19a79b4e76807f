import { QuorateError } from '../../base/quorate-error.ts';
import { formatDuration, parseDuration } from '../../model/duration.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { parseKey } from '../../server/config/key-spelling.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { clientFlags, keyArgument, required } from '../framework/flags.ts';
import { printGet } from '../framework/key-value-output.ts';
import { rewriteWithTtl } from './rewrite-with-ttl.ts';

/** `quorate expire`: sets or removes a TTL. `-o json` prints `{key, version, ttlMs}`. */
export const expireCommand = defineCommand({
  names: ['expire'],
  describe: 'Set or remove the time to live of a key',
  positionals: {
    key: keyArgument,
    ttl: required('a duration such as 10m, or never', (text) =>
      text.toLowerCase() === 'never' ? undefined : parseDuration(text),
    ),
  },
  flags: clientFlags,
  examples: [
    ['$0 expire session:7 30m', 'expires 30 minutes from now'],
    ['$0 expire session:7 never', 'removes the TTL'],
  ],
  notes:
    'The value is rewritten unchanged with compare-and-set at QUORUM, so the key gets a new version and concurrent writes are kept. The exit code is 1 if the key does not exist.',
  run: (args, session) =>
    session.ask(args, async (client) => {
      const { key, ttl: ttlMs, timeout: timeoutMs, output } = args;
      const clock = new SystemClock();
      const deadlineMs = clock.monotonicMs() + timeoutMs;
      do {
        const entry = await client.get(parseKey(key));
        if (entry.value === undefined) {
          printGet(session, key, entry, output);
          return exitCodes.absent;
        }
        const rewrite = {
          key: parseKey(key),
          value: entry.value,
          version: entry.version,
          ttlMs,
          timeoutMs,
        };
        const version = await rewriteWithTtl(clock, client, rewrite);
        if (version === undefined) continue;
        const table = ttlMs === undefined ? 'never expires' : `expires in ${formatDuration(ttlMs)}`;
        session.print(
          { table, json: JSON.stringify({ key, version, ttlMs }), raw: version }[output],
        );
        return exitCodes.ok;
      } while (clock.monotonicMs() < deadlineMs);
      const message = 'other clients kept changing the key until --timeout elapsed';
      throw new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: false }, message);
    }),
});

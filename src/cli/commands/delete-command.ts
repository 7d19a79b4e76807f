import type { Execution } from '../../base/execution.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { NodeClient } from '../../client/transport/node-client.ts';
import { formatKey, parseKey } from '../../config/key-spelling.ts';
import type { KeySpelling } from '../../model/key-bytes.ts';
import { defineCommand, type ValuesOf } from '../framework/command.ts';
import { type ExitCode, exitCodes, usageError } from '../framework/exit-code.ts';
import { keyFlags, keysArgument, optional, toggle } from '../framework/flags.ts';
import { printOutcome, printWrite } from '../framework/key-value-output.ts';
import { outputDrained } from '../framework/paced.ts';
import { countOf } from '../framework/progress-line.ts';
import type { Session } from '../framework/session.ts';
import { scanKeys } from './key-scan.ts';

const deleteFlags = {
  ...keyFlags,
  prefix: toggle('delete every key that starts with the argument and that you may read'),
  dryRun: toggle('show which keys would be deleted, and delete nothing'),
  ifPresent: toggle('exit code 1 if the key does not exist'),
  ifVersion: optional('delete only if the key has this version', String),
} as const;

type DeleteArgs = ValuesOf<typeof deleteFlags>;

/** Small, because each get returns up to 1 MiB, and the wait for the others counts towards its timeout. */
const previewBatchKeys = 8;

/** `quorate delete`. With `--prefix` or `--dry-run`, `-o json` prints `{count, dryRun}`. */
export const deleteCommand = defineCommand({
  names: ['delete', 'del'],
  describe: 'Delete keys, by name or by prefix',
  positionals: { key: keysArgument },
  flags: deleteFlags,
  examples: [
    ['$0 delete 7', 'the key 7, at QUORUM'],
    ['$0 delete --prefix user: --dry-run', 'list and count the keys under user:'],
    ['$0 delete -- -x', 'a key that begins with a dash'],
  ],
  notes:
    'Deleting an absent key succeeds and writes a tombstone; use --if-present to detect it. Deleting several keys is not atomic. Keys written under a prefix during the deletion may remain. --prefix finds keys by listing them, so it silently skips keys that your roles can write but not read.',
  unusedFlags: ({ prefix, dryRun }) => ({
    explain: (prefix || dryRun) && 'with --prefix or --dry-run',
  }),
  run: (args, session, execution) => {
    const { key: keys, prefix, dryRun } = args;
    checkFlags(args, keys.length);
    if (prefix) return deletePrefix(parseKey(keys[0] ?? ''), args, session, execution);
    return dryRun ? previewKeys(keys, args, session) : deleteKeys(keys, args, session, execution);
  },
});

function checkFlags({ prefix, ifPresent, ifVersion }: DeleteArgs, keyCount: number): void {
  if (prefix && keyCount > 1) throw usageError('--prefix takes one prefix: quote text with spaces');
  if (ifVersion === undefined) return;
  if (ifPresent) throw usageError('--if-present and --if-version are mutually exclusive');
  if (prefix || keyCount > 1) throw usageError('--if-version applies to exactly one key');
}

async function deleteKeys(
  keys: readonly string[],
  args: DeleteArgs,
  session: Session,
  execution: Execution,
): Promise<ExitCode> {
  const { consistency, explain, ifPresent, ifVersion, output } = args;
  const options = { consistency, explain };
  const codes: ExitCode[] = [];
  const deleteKey = async (client: NodeClient, key: string): Promise<ExitCode> => {
    session.interruption.throwIfAborted();
    const parsed = parseKey(key);
    if (ifPresent || ifVersion !== undefined) {
      const deleteIf = () => client.deleteIf(parsed, ifVersion, options);
      const outcome = await execution.run(deleteIf, ({ applied }) => applied);
      return printOutcome(session, 'delete', key, outcome, output);
    }
    // A delete does not report what it replaced, so read the key first if a person sees the result.
    const isShown = process.stdout.isTTY && output === 'table';
    const wasAbsent = isShown && (await isAbsent(client, key, args));
    session.interruption.throwIfAborted();
    const written = await execution.run(() => client.delete(parsed, options));
    printWrite(session, wasAbsent ? 'delete-absent' : 'delete', key, written, output);
    return exitCodes.ok;
  };
  try {
    await session.ask(args, async (client) => {
      for (const key of keys.slice(codes.length)) codes.push(await deleteKey(client, key));
    });
  } catch (error: unknown) {
    throw partialFailure(error, codes.filter((code) => code === exitCodes.ok).length);
  }
  return codes.includes(exitCodes.unmet) ? exitCodes.unmet : exitCodes.ok;
}

/** A failed read, as for a user who may only write, does not prevent the delete. */
function isAbsent(client: NodeClient, key: string, { consistency }: DeleteArgs): Promise<boolean> {
  return client.get(parseKey(key), { consistency }).then(
    ({ value }) => value === undefined,
    () => false,
  );
}

async function previewKeys(
  keys: readonly string[],
  args: DeleteArgs,
  session: Session,
): Promise<ExitCode> {
  const { consistency, ifVersion } = args;
  const matches = new Set<string>();
  await session.ask(args, async (client) => {
    const isMatch = async (key: string): Promise<boolean> => {
      const { value, version } = await client.get(parseKey(key), { consistency });
      return value !== undefined && version === (ifVersion ?? version);
    };
    for (let from = 0; from < keys.length; from += previewBatchKeys) {
      const batch = keys.slice(from, from + previewBatchKeys);
      const results = await Promise.all(batch.map(isMatch));
      for (const [index, key] of batch.entries()) if (results[index]) matches.add(key);
    }
  });
  if (args.output === 'table') for (const key of matches) session.print(formatKey(parseKey(key)));
  return printCount(matches.size, args, session);
}

async function deletePrefix(
  prefix: KeySpelling,
  args: DeleteArgs,
  session: Session,
  execution: Execution,
): Promise<ExitCode> {
  const { consistency, dryRun, output, timeout: timeoutMs } = args;
  // Deleting by name does not need the whole client, which is slow to load.
  const { PipelinedDeletes } = await import('./pipelined-deletes.ts');
  const deletes = new PipelinedDeletes({ consistency, timeoutMs }, execution);
  const visit = async (keys: readonly KeySpelling[], client: NodeClient): Promise<void> => {
    if (!dryRun) return deletes.deleteAll(keys, client);
    if (output === 'table') for (const key of keys) session.print(formatKey(key));
    await outputDrained(session);
  };
  try {
    const label = dryRun && output === 'table' ? undefined : 'delete';
    const count = await scanKeys(session, args, { label, prefix, visit });
    return printCount(dryRun ? count : deletes.count, args, session);
  } catch (error: unknown) {
    throw partialFailure(error, deletes.count);
  } finally {
    await deletes.close();
  }
}

/** Adds the number of deleted keys to an error's message. */
function partialFailure(thrown: unknown, deleted: number): unknown {
  if (deleted === 0) return thrown;
  const { code, details, message } = QuorateError.from(thrown);
  const progress = `stopped after deleting ${countOf(deleted, 'key')}`;
  return new QuorateError(code, details, `${progress}: ${message}`);
}

function printCount(count: number, args: DeleteArgs, session: Session): ExitCode {
  const { dryRun, output, ifPresent, ifVersion } = args;
  const table = `${dryRun ? 'would delete' : 'deleted'} ${countOf(count, 'key')}`;
  session.print({ table, json: JSON.stringify({ count, dryRun }), raw: String(count) }[output]);
  return count === 0 && (ifPresent || ifVersion !== undefined) ? exitCodes.unmet : exitCodes.ok;
}

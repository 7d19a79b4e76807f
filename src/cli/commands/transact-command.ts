import { transactionFromJson } from '../../client/transport/dynamic-call.ts';
import type { PlainValue, TransactOutcome } from '../../client/transport/responses.ts';
import { formatKey } from '../../config/key-spelling.ts';
import type { TransactionStep } from '../../model/transaction.ts';
import { defineCommand } from '../framework/command.ts';
import { type ExitCode, exitCodes, usageError } from '../framework/exit-code.ts';
import { clientFlags, type OutputFormat, required } from '../framework/flags.ts';
import { printUnmet } from '../framework/key-value-output.ts';
import { readJson } from '../framework/readers.ts';
import type { Session } from '../framework/session.ts';
import { readInputText } from './put-command.ts';

const example = '{"steps":[{"key":7,"ifAbsent":true,"put":{"value":"a"}}]}';

/**
 * `quorate transact`: runs a TransactRequest that is given as JSON. `-o json` prints `{applied: true,
 * versions}`, or the fields of `get` with `applied: false` and `unmetStep`.
 */
export const transactCommand = defineCommand({
  names: ['transact'],
  describe: 'Check and write several keys all or nothing',
  positionals: { request: required('the steps as JSON, or - for standard input', String) },
  flags: clientFlags,
  examples: [
    [`$0 transact '${example}'`, 'create the key 7, in one step'],
    ['$0 transact - < transfer.json', 'the steps in a file'],
  ],
  notes:
    'A step has a key (textKey, rawKey or key), and a condition (ifAbsent, ifPresent or ifVersion), a write (put or delete) or both. A put has value, rawValue or json, and may have ttl or expireTime. The level is always QUORUM. If a condition does not hold, nothing is written: the command names the step, counted from 0, prints the value of its key and exits 1.',
  writes: () => true,
  run: async (args, session) => {
    if (args.request === '-' && session.isConsole)
      throw usageError('the console reads its commands from stdin: write the JSON after transact');
    const text = args.request === '-' ? readInputText() : args.request;
    const { steps, call } = transactionFromJson(readJson(text, 'the request', example));
    const outcome = await session.ask(args, (client) => client.call(call));
    return printResult(session, steps, outcome as TransactOutcome<PlainValue>, args.output);
  },
});

function printResult(
  session: Session,
  steps: readonly TransactionStep[],
  outcome: TransactOutcome<PlainValue>,
  format: OutputFormat,
): ExitCode {
  if (!outcome.applied) {
    const { unmetStep, current } = outcome;
    const key = formatKey((steps[unmetStep] as TransactionStep).key);
    const subject = `Not applied: the condition of steps[${unmetStep}] does not hold: ${key}`;
    return printUnmet(session, { key, unmetStep }, subject, current, format);
  }
  const lines = steps.map(({ key, write }, index) => {
    const version = outcome.versions[index] ?? '';
    const summary = write === undefined ? 'checked' : write.value ? 'stored' : 'deleted';
    return format === 'raw'
      ? version
      : `${summary} ${formatKey(key)}${version && ` at ${version}`}`;
  });
  session.print(format === 'json' ? JSON.stringify(outcome) : lines.join('\n'));
  return exitCodes.ok;
}

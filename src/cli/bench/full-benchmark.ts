/**
 * Compatibility with the first release, in which `quorate bench` was the full benchmark of
 * `npm run bench`. Typing one of that benchmark's own flags still selects it.
 *
 * @deprecated Use `npm run bench` for these flags.
 */
import type { Flag, ValuesOf } from '../framework/command.ts';
import { type ExitCode, exitCodes, usageError } from '../framework/exit-code.ts';
import { credentialFlags, kebab, optional, toggle } from '../framework/flags.ts';

const runnerUrl = new URL('../../../bench/get-put-main.js', import.meta.url);

/** Settings such as `QUORATE_MODE` are meant for other commands, so only typed flags count. */
function typedOnly<Value>(flag: Flag<Value>): Flag<Value | undefined> {
  return {
    ...flag,
    describe: `full benchmark: ${flag.describe}`,
    isCommandLineOnly: true,
    read: (given) => (given === undefined ? undefined : flag.read(given)),
  };
}

/** The benchmark validates the values itself. */
const forwarded = (describe: string): Flag<string | undefined> =>
  typedOnly(optional(describe, String));

export const fullBenchmarkFlags = {
  storage: forwarded('memory, disk or memory,disk'),
  nodes: forwarded('nodes in each temporary cluster'),
  mode: forwarded('repair mode of the temporary clusters'),
  rounds: forwarded('repetitions; the result shows medians'),
  levels: forwarded('consistency levels, such as ONE,QUORUM'),
  readShare: forwarded('share of gets in a mixed load, from 0 to 1'),
  rate: forwarded('calls per second of an open-loop load'),
  connections: forwarded('number of clients'),
  path: forwarded('unary or pipelined'),
  coordinators: forwarded('one or all'),
  distribution: forwarded('uniform or zipf'),
  valueSize: forwarded('alias of --value-bytes'),
  echo: typedOnly(toggle('also measure a bare gRPC call, unless --no-echo')),
  killNode: typedOnly(toggle('kill a node halfway through each phase')),
  json: typedOnly(toggle('print the result as JSON')),
};

type FullBenchmarkArgs = ValuesOf<typeof fullBenchmarkFlags> & Readonly<Record<string, unknown>>;

/** Whether the command line has a flag of the full benchmark. */
export function selectsFullBenchmark(args: FullBenchmarkArgs): boolean {
  return Object.keys(fullBenchmarkFlags).some((name) => args[name] !== undefined);
}

/** Runs the full benchmark in this process. @param server a running cluster to measure. */
export async function runFullBenchmark(
  args: FullBenchmarkArgs,
  server: string | undefined,
): Promise<ExitCode> {
  const hasCredentials = Object.keys(credentialFlags).some((name) => args[name] !== undefined);
  if (server !== undefined && hasCredentials) {
    throw usageError(
      'the full benchmark does not support TLS or users: omit its flags (see --help) to measure a secure cluster',
    );
  }
  const shared = ['inFlight', 'seconds', 'keys', 'valueBytes', 'output'];
  const values: Readonly<Record<string, unknown>> = {
    ...Object.fromEntries(
      [...Object.keys(fullBenchmarkFlags), ...shared].map((name) => [name, args[name]]),
    ),
    server,
    levels: args.levels ?? args['consistency'],
    noEcho: args.echo === false,
  };
  const words = Object.entries(values)
    .filter(([, value]) => value !== undefined && value !== false)
    .map(([name, value]) => `--${kebab(name)}${value === true ? '' : `=${value}`}`);
  process.argv = [...process.argv.slice(0, 2), ...words];
  await import(runnerUrl.href);
  return (process.exitCode ?? exitCodes.ok) as ExitCode;
}

import { type ParseArgsConfig, parseArgs } from 'node:util';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { usageError } from '../../src/cli/framework/exit-code.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import { type RunScope, withRunScope } from './run-scope.ts';

type FlagOptions = NonNullable<ParseArgsConfig['options']>;

/** The parsed values of a benchmark's flags. */
export type FlagValues<Options extends FlagOptions> = ReturnType<
  typeof parseArgs<{ options: Options }>
>['values'];

/**
 * Shared entry point of the benchmarks. Parses the command line, then prints the help, the result
 * or a one-line error.
 *
 * @param run returns the result. A termination signal aborts the signal of its scope.
 */
export async function runMain<const Options extends FlagOptions>(
  help: string,
  options: Options,
  run: (values: FlagValues<Options>, scope: RunScope) => Promise<string>,
): Promise<void> {
  if (process.argv.includes('--help')) {
    process.stdout.write(help);
    return;
  }
  const interrupt = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => interrupt.abort());
  try {
    const values = parseFlags(options);
    const result = await withRunScope(interrupt.signal, (scope) => run(values, scope));
    process.stdout.write(`${result}\n`);
  } catch (error: unknown) {
    const { code, message } = QuorateError.from(error);
    if (!interrupt.signal.aborted) say(`bench: ${message}`);
    process.exitCode = code === 'CONFIGURATION' ? 2 : 1;
  }
  if (interrupt.signal.aborted) {
    say('bench: interrupted; the result is incomplete');
    process.exitCode = 130;
  }
}

function parseFlags<Options extends FlagOptions>(options: Options): FlagValues<Options> {
  try {
    return parseArgs({ options }).values;
  } catch (error: unknown) {
    throw usageError(error instanceof Error ? error.message : String(error));
  }
}

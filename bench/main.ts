import { QuorateError } from '../src/base/quorate-error.ts';
import { say } from '../src/cli/framework/terminal.ts';

/**
 * Shared entry point of the benchmarks. Prints the help, the result or a one-line error, and
 * cancels the run on a termination signal.
 *
 * @param help printed instead of running.
 * @param run returns the result; its signal is aborted on termination.
 */
export async function runMain(
  help: string | undefined,
  run: (signal: AbortSignal) => Promise<string>,
): Promise<void> {
  if (help !== undefined) {
    process.stdout.write(help);
    return;
  }
  const interrupt = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => interrupt.abort());
  try {
    const result = await run(interrupt.signal);
    if (interrupt.signal.aborted) {
      say('bench: interrupted; the result has fewer rounds, or none');
      process.exitCode = 130;
    }
    process.stdout.write(`${result}\n`);
  } catch (error: unknown) {
    const { code, message } = QuorateError.from(error);
    say(`bench: ${message}`);
    process.exitCode = code === 'CONFIGURATION' ? 2 : 1;
  }
}

import { QuorateError } from '../src/base/quorate-error.ts';
import { say } from '../src/cli/framework/terminal.ts';

/**
 * What the benchmarks' command lines have in common: they print help or their result, explain an
 * error in one sentence, and stop what they started when they are told to end.
 *
 * @param help printed instead of running.
 * @param run receives a signal that is aborted when the process is told to end, and returns the
 *   result.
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

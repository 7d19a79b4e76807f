/**
 * Runs test files one after another in a long-lived process, so that modules are loaded and
 * JIT-compiled only once. A failure ends the process, because it may have left global state behind.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { testFlags } from './test-file.js';
import { TestReport } from './test-report.js';

const nodeArguments = [
  ...testFlags,
  // The simulator allocates quickly, and a larger young generation needs fewer collections.
  '--max-semi-space-size=64',
  `--test-reporter=${new URL('shared-test-reporter.js', import.meta.url)}`,
  join(import.meta.dirname, 'shared-test-main.js'),
];
const exitMsMax = 60_000;

export class SharedTestProcess {
  #niceArguments;
  #child;
  /** Resolves with the exit code and the signal. */
  #closed;
  /** The files that the current process has run. */
  #labels = [];
  /** Receives the output of the process. */
  #report;

  /** @param isSimulation for files in virtual time, which get only the CPU time that others leave. */
  constructor(isSimulation) {
    const command = [process.execPath, ...nodeArguments];
    this.#niceArguments = isSimulation
      ? ['-n', '19', ...command, '--simulation']
      : ['-n', '0', ...command];
  }

  /** Like `runTestFile`. */
  async run(file, { label, timeoutMs, signal, isVerbose }) {
    const report = new TestReport(label, isVerbose);
    this.#report = report;
    if (this.#child === undefined) this.#start();
    const child = this.#child;
    const kill = () => child.kill('SIGKILL');
    const timer = setTimeout(() => {
      report.failOnTimeout(timeoutMs);
      kill();
    }, timeoutMs);
    signal.addEventListener('abort', kill);
    const exit = await Promise.race([this.#runSuite(file, report), this.#closed]);
    clearTimeout(timer);
    signal.removeEventListener('abort', kill);
    if (exit !== undefined && !report.hasFailed) report.fail(label, describeExit(exit));
    if (report.hasFailed) {
      kill();
      await this.#closed;
      this.#child = undefined;
      if (this.#labels.length > 0)
        report.addOutput(
          `If the file passes alone, run it after the same files: --jobs 1 ${this.#labels.join(' ')} ${label}\n`,
        );
    }
    this.#labels.push(label);
    return report.finish();
  }

  /**
   * Waits for the process to exit. It fails if a test has left a handle open, or has thrown after its end.
   *
   * @returns the counts of that failure, with the suspected files as `label`; otherwise `undefined`.
   */
  async stop() {
    const child = this.#child;
    if (child === undefined) return undefined;
    const report = new TestReport('a shared test process', false);
    this.#report = report;
    const timer = setTimeout(() => child.kill('SIGKILL'), exitMsMax);
    child.send('stop', () => undefined);
    const exit = await this.#closed;
    clearTimeout(timer);
    if (exit[0] === 0) return undefined;
    const cause = child.killed ? 'a test has left a handle open' : describeExit(exit);
    report.fail('a shared test process', `${cause}; add --isolate to find the file`);
    return { ...report.finish(), label: this.#labels.join(' ') };
  }

  #start() {
    this.#child = spawn('nice', this.#niceArguments, {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    this.#closed = once(this.#child, 'close');
    this.#labels = [];
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => this.#report.addOutput(text));
    }
  }

  /** Resolves when the suite that wraps the file has ended. */
  #runSuite(file, report) {
    const child = this.#child;
    return new Promise((resolve) => {
      child.on('message', function onEvent({ type, data }) {
        if (data === undefined) return;
        report.add({ type, data: { ...data, nesting: data.nesting - 1 } });
        if (data.name !== file || !['test:pass', 'test:fail'].includes(type)) return;
        child.off('message', onEvent);
        resolve();
      });
      // If the process has died, its exit is reported instead.
      child.send(file, () => undefined);
    });
  }
}

function describeExit([code, signal]) {
  return signal ? `killed by ${signal}` : `exited with code ${code}`;
}

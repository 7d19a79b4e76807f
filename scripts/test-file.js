/** Runs one test file in a child process, counts its results and prints each failure immediately. */
import { run } from 'node:test';
import { inspect } from 'node:util';

const excerptLength = 1_000;

/**
 * @param options.label the file's name in the report.
 * @param options.isVerbose also prints passed tests, diagnostics and the file's own output.
 * @returns the counts `passed` and `failed`; `skips`, the reason for each skipped test or suite; and
 * `firstFailure`, an excerpt of that failure.
 */
export async function runTestFile(file, { label, timeoutMs, signal, isVerbose }) {
  const report = new FileReport(label, isVerbose);
  // The `timeout` option of run() applies per file in Node.js 20 but per test in 24.
  const timeout = AbortSignal.timeout(timeoutMs);
  for await (const event of run({ files: [file], signal: AbortSignal.any([signal, timeout]) })) {
    const isAbort = event.data.details?.error?.failureType === 'testAborted';
    if (!(isAbort && timeout.aborted)) report.add(event);
  }
  if (timeout.aborted) report.failOnTimeout(timeoutMs);
  return report.finish();
}

class FileReport {
  #counts = { passed: 0, failed: 0, skips: [] };
  #label;
  #isVerbose;
  /** Names of the enclosing suites, by nesting level. */
  #suites = [];
  #output = '';
  #lastEnded = 'none';

  constructor(label, isVerbose) {
    this.#label = label;
    this.#isVerbose = isVerbose;
  }

  add({ type, data }) {
    if (type === 'test:pass' || type === 'test:fail') this.#lastEnded = this.#title(data);
    if (type === 'test:start') this.#suites[data.nesting] = data.name;
    else if (type === 'test:pass') this.#addPass(data);
    else if (type === 'test:fail') this.#addFailure(data);
    else if (type === 'test:stdout' || type === 'test:stderr') this.#output += data.message;
    else if (type === 'test:diagnostic' && !/^\w+ [\d.]+$/.test(data.message)) {
      this.#output += `${data.message}\n`;
    }
  }

  fail(title, cause) {
    this.#counts.failed++;
    const text = typeof cause === 'string' ? cause : inspect(cause, { depth: 6 });
    console.log(`FAILED  ${title}\n${indent(text)}`);
    this.#counts.firstFailure ??= `${title}\n${indent(text.slice(0, excerptLength))}`;
  }

  failOnTimeout(timeoutMs) {
    this.fail(
      this.#label,
      `timed out after ${timeoutMs / 1000} s; last result: ${this.#lastEnded}`,
    );
  }

  finish() {
    if (this.#output !== '' && (this.#isVerbose || this.#counts.failed > 0)) {
      console.log(`output  ${this.#label}\n${indent(this.#output)}`);
    }
    return this.#counts;
  }

  #addPass(data) {
    const reason = data.skip || data.todo;
    if (reason) {
      const text = reason === true ? 'no reason given' : reason;
      this.#counts.skips.push(text);
      console.log(`skip    ${this.#title(data)}: ${text}`);
    } else if (data.details.type !== 'suite') {
      this.#counts.passed++;
      if (this.#isVerbose)
        console.log(`ok      ${this.#title(data)} (${Math.round(data.details.duration_ms)} ms)`);
    }
  }

  #addFailure(data) {
    const { error } = data.details;
    if (error.failureType === 'subtestsFailed' && this.#counts.failed > 0) return;
    this.fail(
      this.#title(data),
      error.signal ? `killed by ${error.signal}` : (error.cause ?? error),
    );
  }

  #title({ nesting, name }) {
    return [this.#label, ...this.#suites.slice(0, nesting), name].join(' > ');
  }
}

function indent(text) {
  return text.trimEnd().replace(/^/gm, '  | ');
}

/** Counts the node:test events of one test file, and prints each failure immediately. */
import { inspect } from 'node:util';

const excerptLength = 1_000;

export class TestReport {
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

  get hasFailed() {
    return this.#counts.failed > 0;
  }

  addOutput(text) {
    this.#output += text;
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

  fail(title, text) {
    this.#counts.failed++;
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
    if (this.#output !== '' && (this.#isVerbose || this.hasFailed)) {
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
    if (error.failureType === 'subtestsFailed' && this.hasFailed) return;
    this.fail(this.#title(data), describeFailure(error));
  }

  #title({ nesting, name }) {
    // In a shared process, the file itself is the suite at level -1.
    if (nesting < 0) return this.#label;
    return [this.#label, ...this.#suites.slice(0, nesting), name].join(' > ');
  }
}

/** Formats the error of a `test:fail` event. */
export function describeFailure(error) {
  const cause = error.signal ? `killed by ${error.signal}` : (error.cause ?? error);
  return typeof cause === 'string' ? cause : inspect(cause, { depth: 6 });
}

function indent(text) {
  return text.trimEnd().replace(/^/gm, '  | ');
}

import assert from 'node:assert/strict';
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { userEnvironment } from '../../support/cli/installation.ts';
import { until } from '../../support/processes.ts';

export interface ProgramCommand {
  readonly program: string;
  readonly args: readonly string[];
  readonly cwd: string;
  /** On top of {@link userEnvironment}. */
  readonly env?: NodeJS.ProcessEnv;
}

/** A running example that reads lines. The job lists in Python and Go have the same input and output. */
export class JobsProgram implements Disposable {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: string[] = [];
  readonly jobs: string[] = [];

  constructor({ program, args, cwd, env }: ProgramCommand, addresses: readonly string[]) {
    this.#child = spawn(program, [...args, ...addresses], {
      cwd,
      env: { ...userEnvironment, ...env },
    });
    for (const output of [this.#child.stdout, this.#child.stderr]) {
      createInterface(output).on('line', (line) => this.#lines.push(line));
    }
  }

  submit(job: string): void {
    this.jobs.push(job);
    this.#child.stdin.write(`${job}\n`);
  }

  linesStarting(prefix: string): readonly string[] {
    return this.#lines.filter((line) => line.startsWith(prefix));
  }

  /** Waits until every job is counted and the watch shows each job exactly once. */
  settle(): Promise<void> {
    return until(
      () => `${this.jobs.at(-1)} is counted and watched:\n${this.#lines.join('\n')}`,
      () =>
        this.linesStarting('count ').length === this.jobs.length &&
        this.linesStarting('jobs ').at(-1) === `jobs ${this.jobs.join(' ')}`,
      60_000,
    );
  }

  /** Closes standard input and expects a clean exit. */
  async finish(): Promise<void> {
    this.#child.stdin.end();
    const exit = () => this.#child.exitCode ?? this.#child.signalCode;
    await until('the example exits', () => exit() !== null);
    assert.equal(exit(), 0, this.#lines.join('\n'));
  }

  [Symbol.dispose](): void {
    this.#child.kill('SIGKILL');
  }
}

/** Runs stages in their lanes, which release-stages.js describes, and records how each one ended. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, closeSync, mkdtempSync, openSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { root } from './process.js';

const progressEveryMs = 60_000;
const failureLinesMax = 40;
const stopGraceMs = 3_000;
/** A stage may take the rest of the budget and this much more, which exceeds the limit of a file. */
const overrunMinutesMax = 150;
/** The mark of node:test's spec reporter. scripts/test.js judges its own skips. */
const skippedTest = /^ *﹣ /m;

export class ReleaseRun {
  #options;
  #results = new Map();
  #running = new Set();

  /** @param options `jobs`, `logFolder`, `signal`, `print`, and `endMs` on the `performance` clock. */
  constructor(options) {
    this.#options = options;
  }

  /** @returns a map from stage name to `outcome` and `elapsedMs`. Stages that were never reached are absent. */
  async run(stages) {
    const runnable = stages.filter((stage) => {
      const missing = unmetNeedsOf(stage);
      if (missing.length > 0) this.#record(stage, `skipped: needs ${missing.join(', ')}`);
      return missing.length === 0;
    });
    const drain = (lane, workers = 1) => {
      const queue = runnable.filter((stage) => stage.lane === lane);
      return Promise.all(Array.from({ length: workers }, () => this.#work(queue)));
    };
    const progress = setInterval(() => this.#showProgress(), progressEveryMs);
    await drain('alone');
    await Promise.all([
      drain('parallel').then(() => drain('light', this.#options.jobs)),
      drain('background'),
    ]);
    clearInterval(progress);
    return this.#results;
  }

  async #work(queue) {
    const { print, signal } = this.#options;
    while (queue.length > 0 && !signal.aborted) {
      const stage = queue.shift();
      const startMs = performance.now();
      print(`${stage.name}: started`);
      this.#running.add(stage);
      const outcome = await this.#execute(stage);
      this.#running.delete(stage);
      this.#record(stage, outcome, performance.now() - startMs);
      if (outcome !== 'passed' && !signal.aborted)
        print(this.#lastLines(stage, failureLinesMax).join('\n'));
    }
  }

  async #execute(stage) {
    const { endMs, signal } = this.#options;
    const minutesLeft = Math.max(0, Math.round((endMs - performance.now()) / 60_000));
    const niceness = stage.lane === 'background' ? '19' : '0';
    // `timeout` also creates a process group. `detached` would create a session instead, and Linux
    // may then share the CPU equally between the stages, whatever their niceness.
    const limit = ['--signal=KILL', `${minutesLeft + overrunMinutesMax}m`];
    const log = openSync(this.#logOf(stage), 'w');
    const scratch = mkdtempSync(join(tmpdir(), 'quorate-'));
    // Some tests run nodes as another user.
    chmodSync(scratch, 0o1777);
    const child = spawn(
      'timeout',
      [...limit, 'nice', '-n', niceness, ...stage.command(minutesLeft)],
      {
        cwd: root,
        env: { ...process.env, TMPDIR: scratch },
        stdio: ['ignore', log, log],
      },
    );
    closeSync(log);
    let stopping;
    const stop = () => {
      // `timeout` forwards the signal to its group. Benchmarks need it to stop their detached servers.
      child.kill('SIGINT');
      stopping = sleep(stopGraceMs).then(() => child.kill('SIGKILL'));
    };
    signal.addEventListener('abort', stop);
    const [code] = await once(child, 'exit');
    signal.removeEventListener('abort', stop);
    await stopping;
    killGroup(child.pid);
    spawnSync('rm', ['-rf', '--one-file-system', scratch], { stdio: 'inherit' });
    if (signal.aborted) return 'interrupted';
    if (code !== 0) return code === null ? 'killed or timed out' : 'failed';
    return skippedTest.test(readFileSync(this.#logOf(stage), 'utf8')) ? 'skipped a test' : 'passed';
  }

  #record({ name }, outcome, elapsedMs) {
    this.#results.set(name, { outcome, elapsedMs });
    this.#options.print(`${name}: ${outcome}`);
  }

  #showProgress() {
    for (const stage of this.#running) {
      this.#options.print(
        `${stage.name}: ${this.#lastLines(stage, 1)[0].slice(0, 140) || 'running'}`,
      );
    }
  }

  #lastLines(stage, count) {
    return readFileSync(this.#logOf(stage), 'utf8').trimEnd().split('\n').slice(-count);
  }

  #logOf({ name }) {
    return join(this.#options.logFolder, `${name}.log`);
  }
}

function killGroup(pid) {
  try {
    process.kill(-pid, 'SIGKILL');
  } catch (error) {
    if (error.code !== 'ESRCH') throw error;
  }
}

function unmetNeedsOf({ tools = [], needsRoot = false }) {
  const missing = tools.filter(
    (tool) => spawnSync('sh', ['-c', 'command -v "$0"', tool]).status !== 0,
  );
  return needsRoot && process.getuid() !== 0 ? ['root', ...missing] : missing;
}

/** Runs stages in their lanes, which release-stages.js describes, and records how each one ended. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './process.js';

const progressEveryMs = 60_000;
const failureLinesMax = 40;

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
      if (outcome === 'failed') print(this.#lastLines(stage, failureLinesMax).join('\n'));
    }
  }

  async #execute(stage) {
    const { endMs, signal } = this.#options;
    const minutesLeft = Math.max(0, Math.round((endMs - performance.now()) / 60_000));
    const niceness = stage.lane === 'background' ? '19' : '0';
    const log = openSync(this.#logOf(stage), 'w');
    const child = spawn('nice', ['-n', niceness, ...stage.command(minutesLeft)], {
      cwd: root,
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    const stop = () => child.kill();
    signal.addEventListener('abort', stop);
    const [code] = await once(child, 'exit');
    signal.removeEventListener('abort', stop);
    if (signal.aborted) return 'interrupted';
    return code === 0 ? 'passed' : 'failed';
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

function unmetNeedsOf({ tools = [], needsRoot = false }) {
  const missing = tools.filter(
    (tool) => spawnSync('sh', ['-c', 'command -v "$0"', tool]).status !== 0,
  );
  return needsRoot && process.getuid() !== 0 ? ['root', ...missing] : missing;
}

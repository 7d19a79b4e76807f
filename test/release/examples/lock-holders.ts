import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { userEnvironment } from '../../support/cli/installation.ts';
import type { ProcessCluster } from '../../support/processes.ts';
import type { ProgramCommand } from './jobs-program.ts';

/** A line of a lock example's output. */
export interface LockEvent {
  readonly holder: string;
  /** `waiting`, `working`, `stopped`, and then `done` or `lost`. */
  readonly type: string;
  readonly token: string;
  /** When the test first read the line. */
  readonly seenMs: number;
}

/**
 * Runs lock examples that all append their output to one file. They print `working` and `stopped`
 * while they hold the lock, so the order of the lines shows any overlap without comparing clocks.
 */
export class LockHolders implements Disposable {
  readonly #path: string;
  readonly #addresses: readonly string[];
  readonly #children = new Map<string, ChildProcess>();
  readonly #events: LockEvent[] = [];

  constructor(cluster: Pick<ProcessCluster, 'folder' | 'names' | 'address'>) {
    this.#path = join(cluster.folder.path, 'timeline');
    this.#addresses = cluster.names.map((node) => cluster.address(node));
  }

  start(holder: string, { program, args, cwd, env }: ProgramCommand): ChildProcess {
    const output = openSync(this.#path, 'a');
    const child = spawn(program, [...args, ...this.#addresses], {
      cwd,
      env: { ...userEnvironment, ...env },
      stdio: ['pipe', output, 'inherit'],
    });
    closeSync(output);
    this.#children.set(holder, child);
    return child;
  }

  /** Asks a process to take the lock once more. */
  hold(holder: string, seconds: number): void {
    this.#children.get(holder)?.stdin?.write(`${seconds}\n`);
  }

  /** Reads the timeline so far. @throws AssertionError if a process has exited. */
  events(): readonly LockEvent[] {
    const names = new Map<string, string>();
    for (const [holder, child] of this.#children) {
      assert.equal(child.exitCode ?? child.signalCode, null, `${holder} exited`);
      names.set(String(child.pid), holder);
    }
    for (const line of readFileSync(this.#path, 'utf8')
      .split('\n')
      .slice(this.#events.length, -1)) {
      const [pid = '', type = '', token = ''] = line.split(' ');
      const holder = names.get(pid) ?? assert.fail(`unexpected output: ${line}`);
      this.#events.push({ holder, type, token, seenMs: performance.now() });
    }
    return this.#events;
  }

  /** The type of a process's latest event. */
  stateOf(holder: string): string | undefined {
    return this.events().findLast((event) => event.holder === holder)?.type;
  }

  [Symbol.dispose](): void {
    for (const child of this.#children.values()) child.kill('SIGKILL');
  }
}

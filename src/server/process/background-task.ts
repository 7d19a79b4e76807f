import { rethrowIfBug } from '../../base/assert.ts';
import type { Clock } from '../../runtime/clock.ts';
import { FailureCauses } from '../../runtime/failure-causes.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { FailingTasks } from './failing-tasks.ts';

interface TaskContext {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly failingTasks?: FailingTasks;
}

/** The work of a {@link BackgroundTask}, and its schedule. */
export interface Job {
  /** The subject of the warning "NAME failed; retrying". */
  readonly name: string;
  readonly step: () => Promise<void> | void;
  /**
   * The delay before the next step, also after a failed one. 0 continues without yielding to the
   * event loop, and `undefined` leaves the task idle until it is started again.
   */
  readonly delayMs: () => number | undefined;
}

/** What a long step needs to pace itself and to end early. */
export type Pause = Pick<BackgroundTask, 'sleep' | 'isStopped'>;

/**
 * Runs the steps of a job one at a time, until the job has no work or the task is stopped.
 *
 * Every task has the same error policy. A failed assertion or a TypeError is a bug, and is left
 * uncaught so that the process exits. Any other error, such as a full disk, is logged and the job
 * continues on its schedule. Each error is logged once until a step succeeds, and lasting ones
 * appear in status.
 */
export class BackgroundTask {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #failingTasks: FailingTasks | undefined;
  readonly #job: Job;
  #state: 'idle' | 'waiting' | 'rescheduled' | 'stepping' = 'idle';
  #isStopped = false;
  #running: Promise<void> | undefined;
  #interrupt: (() => void) | undefined;
  readonly #causes: FailureCauses;

  constructor({ clock, logger, failingTasks }: TaskContext, job: Job) {
    this.#failingTasks = failingTasks;
    this.#clock = clock;
    this.#logger = logger;
    this.#job = job;
    this.#causes = new FailureCauses(clock);
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /**
   * Schedules a step if the task is idle.
   *
   * @param firstDelayMs overrides the job's delay for that step.
   */
  start(firstDelayMs?: number): void {
    if (this.#state !== 'idle' || this.#isStopped) return;
    const delayMs = firstDelayMs ?? this.#job.delayMs();
    if (delayMs !== undefined) this.#running = this.#run(delayMs);
  }

  /** Like {@link start}, but a task that is waiting for its next step asks for a new delay. */
  reschedule(): void {
    if (this.#state !== 'waiting') return this.start();
    this.#state = 'rescheduled';
    this.#interrupt?.();
  }

  /** Ends the task for good, and waits for the current step. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#interrupt?.();
    await this.#running;
  }

  /** Resolves after the delay, or early if the task is stopped. Calls must not overlap. */
  sleep(delayMs: number): Promise<void> {
    if (this.#isStopped) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = this.#clock.schedule(delayMs, resolve);
      this.#interrupt = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  async #run(firstDelayMs: number): Promise<void> {
    for (let delayMs: number | undefined = firstDelayMs; delayMs !== undefined;) {
      const isDue = delayMs === 0 || (await this.#wait(delayMs));
      if (isDue && !this.#isStopped) await this.#step();
      delayMs = this.#isStopped ? undefined : this.#job.delayMs();
    }
    this.#state = 'idle';
    this.#failingTasks?.clear(this.#job.name);
  }

  /** @returns `false` if the task was rescheduled meanwhile. */
  async #wait(delayMs: number): Promise<boolean> {
    this.#state = 'waiting';
    await this.sleep(delayMs);
    return this.#state === 'waiting';
  }

  async #step(): Promise<void> {
    this.#state = 'stepping';
    try {
      await this.#job.step();
      this.#causes.clear();
      this.#failingTasks?.clear(this.#job.name);
    } catch (error: unknown) {
      rethrowIfBug(error);
      const reason = error instanceof Error ? error.message : String(error);
      if (this.#causes.add(reason))
        this.#logger.warn(`${this.#job.name} failed; retrying`, { reason });
      this.#failingTasks?.noteFailure(this.#job.name, reason);
    }
  }
}

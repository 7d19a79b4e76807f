import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { assert as invariant } from '../../../../src/base/assert.ts';
import { silentLogger } from '../../../../src/runtime/logger.ts';
import { BackgroundTask } from '../../../../src/server/process/background-task.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

/** A task with a delay of 100 ms, and the times of its steps. */
function taskOf(work: (task: BackgroundTask) => Promise<void> | void = () => undefined) {
  const time = new SimulatedTime();
  const startMs = time.nowMs;
  const steps: number[] = [];
  const warnings: string[] = [];
  const schedule: { delayMs: number | undefined } = { delayMs: 100 };
  const warn = (message: string, fields?: object) =>
    warnings.push(`${message} ${Object.values(fields ?? {})}`);
  const task: BackgroundTask = new BackgroundTask(
    { clock: new SimulatedHost(time), logger: { ...silentLogger, warn } },
    {
      name: 'job',
      step: () => {
        steps.push(time.nowMs - startMs);
        return work(task);
      },
      delayMs: () => schedule.delayMs,
    },
  );
  return { time, task, steps, warnings, schedule };
}

describe('BackgroundTask', () => {
  it('runs one step at a time, however often it is started', async () => {
    const { time, task, steps } = taskOf((own) => own.sleep(50));
    task.start(0);
    for (let count = 0; count < 40; count++) {
      task.start();
      await time.advance(10);
    }
    assert.deepEqual(steps, [0, 150, 300]);
  });

  it('is idle without work, and runs again when started', async () => {
    const { time, task, steps, schedule } = taskOf();
    task.start();
    schedule.delayMs = undefined;
    await time.advance(1_000);
    assert.equal(time.pending, 0);
    schedule.delayMs = 100;
    task.reschedule();
    await time.advance(150);
    assert.deepEqual(steps, [100, 1_100]);
  });

  it('replaces the delay when rescheduled, without interrupting a step', async () => {
    const { time, task, steps, schedule } = taskOf((own) => own.sleep(50));
    task.start();
    await time.advance(20);
    schedule.delayMs = 10;
    task.reschedule();
    await time.advance(20);
    task.reschedule();
    await time.advance(60);
    assert.deepEqual(steps, [30, 90]);
  });

  it('stops after the current step, and cannot be restarted', async () => {
    let isFinished = false;
    const { time, task, steps } = taskOf(async (own) => {
      await own.sleep(60_000);
      isFinished = own.isStopped;
    });
    task.start(0);
    await task.stop();
    assert.ok(isFinished);
    task.start(0);
    await time.advance(1_000);
    assert.deepEqual(steps, [0]);
  });

  it('retries a failed step, and logs consecutive identical errors once', async () => {
    const errors = ['disk', 'disk', 'peer', undefined, 'peer'];
    const { time, task, steps, warnings } = taskOf(() => {
      const message = errors.shift();
      if (message !== undefined) throw new Error(message);
    });
    task.start();
    await time.advance(650);
    assert.equal(steps.length, 6);
    assert.deepEqual(warnings, [
      'job failed; retrying disk',
      'job failed; retrying peer',
      'job failed; retrying peer',
    ]);
  });

  it('logs alternating errors once each', async () => {
    let attempts = 0;
    const { time, task, warnings } = taskOf(() => {
      throw new Error(attempts++ % 2 === 0 ? 'refused' : 'reset');
    });
    task.start();
    await time.advance(650);
    assert.equal(warnings.length, 2);
  });

  const bugs = {
    'failed assertion': () => invariant(false, 'broken'),
    TypeError: () => JSON.stringify(1n),
  };
  for (const [name, bug] of Object.entries(bugs)) {
    it(`does not catch a ${name}`, async () => {
      const { task, warnings } = taskOf(() => void bug());
      task.start(0);
      await assert.rejects(task.stop());
      assert.deepEqual(warnings, []);
    });
  }
});

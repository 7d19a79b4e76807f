import { QuorateError } from '../../base/quorate-error.ts';
import { pause } from '../../runtime/backoff.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';
import type { KeyEntry, Written } from '../transport/responses.ts';
import type { Key, KeyView, PutOptions } from './key-view.ts';

/**
 * Implements `KeyView.update` as a compare-and-set loop.
 *
 * @throws QuorateError WRITE_TIMEOUT with `mayHaveApplied: false` if conflicts use up the timeout.
 */
export async function update<T>(
  machine: { readonly clock: Clock; readonly random: Random },
  view: Pick<KeyView<T>, 'getEntry' | 'put'>,
  key: Key,
  change: (value: T | undefined) => T | Promise<T>,
  options: PutOptions & { readonly timeoutMs: number },
): Promise<Written & { readonly value: T }> {
  const { clock } = machine;
  const { ttlMs: _, ...readOptions } = options;
  const deadlineMs = clock.monotonicMs() + options.timeoutMs;
  let current: KeyEntry<T> = await view.getEntry(key, readOptions);
  for (let tries = 0; ; tries++) {
    const value = await change(current.value);
    const timeoutMs = deadlineMs - clock.monotonicMs();
    if (timeoutMs <= 0) throw contentionTimeout(tries);
    // The version of an absent key may change without a write.
    const condition =
      current.value === undefined ? ({ ifAbsent: true } as const) : { ifVersion: current.version };
    const outcome = await view.put(key, value, { ...options, timeoutMs, ...condition });
    if (outcome.applied) return { ...outcome, value };
    current = outcome.current;
    // One concurrent writer wins each round. The others back off with jitter.
    const delayMs = machine.random.fraction() * backoffStepMs * Math.min(tries, backoffStepsMax);
    await pause(machine, delayMs, options.signal);
  }
}

const backoffStepMs = 5;
const backoffStepsMax = 10;

function contentionTimeout(tries: number): QuorateError {
  const details = { mayHaveApplied: false, tries };
  const message = `the update timed out after ${tries} conflicts with concurrent writes`;
  return new QuorateError('WRITE_TIMEOUT', details, message);
}

import { QuorateError } from '../../base/quorate-error.ts';
import { pause } from '../../runtime/backoff.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';
import type { KeyEntry, Written } from '../transport/responses.ts';
import type { Key, KeyView, UpdateOptions } from './key-view.ts';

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
  options: UpdateOptions & { readonly timeoutMs: number },
): Promise<Written & { readonly value: T }> {
  const { clock } = machine;
  const { keepTtl, ttlMs, expireTimeMs, ...callOptions } = options;
  const deadlineMs = clock.monotonicMs() + options.timeoutMs;
  let current: KeyEntry<T> = await view.getEntry(key, callOptions);
  for (let tries = 0; ; tries++) {
    const value = await change(current.value);
    const timeoutMs = deadlineMs - clock.monotonicMs();
    if (timeoutMs <= 0) throw contentionTimeout(tries);
    // The version of an absent key may change without a write.
    const condition =
      current.value === undefined ? ({ ifAbsent: true } as const) : { ifVersion: current.version };
    // If the key expires meanwhile, its absolute expiry time leaves the new value expired too.
    const isKept = keepTtl && current.value !== undefined;
    const expiry = isKept ? { expireTimeMs: current.expireTimeMs } : { ttlMs, expireTimeMs };
    const putOptions = { ...callOptions, ...expiry, timeoutMs, ...condition };
    const outcome = await view.put(key, value, putOptions);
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

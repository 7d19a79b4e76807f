import { QuorateError } from '../../base/quorate-error.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';
import { pause } from '../routing/backoff.ts';
import type { KeyEntry, Written } from '../transport/responses.ts';
import type { Key, KeyView, PutOptions } from './key-view.ts';

/**
 * Reads, changes, and writes if nobody else has written meanwhile; again if somebody has: `KeyView.update`.
 *
 * @throws QuorateError WRITE_TIMEOUT, certainly not applied, if others were faster each time.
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
  const endMs = clock.monotonicMs() + options.timeoutMs;
  let current: KeyEntry<T> = await view.getEntry(key, readOptions);
  for (let tries = 0; ; tries++) {
    const value = await change(current.value);
    const timeoutMs = endMs - clock.monotonicMs();
    if (timeoutMs <= 0) throw overtaken(tries);
    // The version of an absent key may change without a write.
    const condition =
      current.value === undefined ? ({ ifAbsent: true } as const) : { ifVersion: current.version };
    const outcome = await view.put(key, value, { ...options, timeoutMs, ...condition });
    if (outcome.applied) return { ...outcome, value };
    current = outcome.current;
    // One of those who write at once is through each time: the others make way, for a moment.
    const restMs = machine.random.fraction() * restMsStep * Math.min(tries, triesCounted);
    await pause(machine, restMs, options.signal);
  }
}

const restMsStep = 5;
const triesCounted = 10;

function overtaken(tries: number): QuorateError {
  const details = { mayHaveApplied: false, tries };
  const sentence = `others have written the key each time before this update could, ${tries} times`;
  return new QuorateError('WRITE_TIMEOUT', details, sentence);
}

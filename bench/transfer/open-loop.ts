import { Load, type LoadClient, type LoadOutcome } from '../../src/cli/bench/load.ts';
import type { RunScope } from '../support/run-scope.ts';

interface OpenLoop {
  readonly perSecond: number;
  readonly durationMs: number;
  readonly inFlightMax: number;
  readonly nextKey: () => number;
}

/** An open loop may cause these errors by design, so they do not abort it. */
const overloadCodes = ['OVERLOADED', 'READ_TIMEOUT', 'WRITE_TIMEOUT'];
const tickMs = 1;
/** Calls per event loop iteration. Larger bursts would delay observing rejections. */
const burstMax = 256;

/**
 * Makes evenly spaced calls regardless of responses, and settles after the last response.
 *
 * Latency counts from each call's scheduled time, which avoids coordinated omission. The loop polls
 * the clock about once a millisecond, and latencies include that delay. They also include the waits
 * of calls that were due but never sent, because `inFlightMax` calls were in flight.
 *
 * @throws QuorateError if too many calls fail.
 */
export async function runOpenLoop(
  { clock, signal }: Pick<RunScope, 'clock' | 'signal'>,
  client: LoadClient,
  { perSecond, durationMs, inFlightMax, nextKey }: OpenLoop,
): Promise<LoadOutcome> {
  const load = new Load(clock, { signal, overloadCodes });
  const startMs = clock.monotonicMs();
  const total = Math.floor((perSecond * durationMs) / 1_000);
  const dueMs = (index: number) => startMs + (index * 1_000) / perSecond;
  let [sent, inFlight] = [0, 0];
  /** @returns whether the burst was cut short, so that another call is already due. */
  const sendBurst = (): boolean => {
    const nowMs = clock.monotonicMs();
    for (let burst = 0; sent < total && dueMs(sent) <= nowMs && inFlight < inFlightMax; burst++) {
      if (burst === burstMax) return true;
      inFlight++;
      void load.call(client, nextKey(), dueMs(sent++)).then(() => inFlight--);
    }
    return false;
  };
  while (clock.monotonicMs() < startMs + durationMs && !load.isOver) {
    await load.pause(sendBurst() ? 0 : tickMs);
  }
  sendBurst();
  const endMs = clock.monotonicMs();
  for (let index = sent; index < total && dueMs(index) <= endMs; index++) {
    load.latencies.add(endMs - dueMs(index));
  }
  while (inFlight > 0) await load.pause(tickMs);
  return load.outcome();
}

/** Runs one probe and judges its requests and the health of the cluster. */
import { once, setMaxListeners } from 'node:events';
import { type RunScope, withRunScope } from '../../../bench/support/run-scope.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { sleep } from '../../../src/runtime/clock.ts';
import { times } from './dataset.ts';
import type { ObservedCluster } from './observed-cluster.ts';

export interface Probe {
  readonly name: string;
  /** Describes the load, for `--help`. */
  readonly load: string;
  /** Whether the load exceeds a limit, so that nodes with default heaps may refuse it too. */
  readonly isOverLimit?: boolean;
  /** Any exception fails the probe. */
  readonly run: (scope: ProbeScope) => Promise<unknown>;
}

/** The signal is aborted, and deferred steps run, when the probe ends. */
export interface ProbeScope extends RunScope {
  readonly cluster: ObservedCluster;
  /** The number of loaded keys. */
  readonly keys: number;
  /** Runs concurrent requests, recording refusals and failures. @returns the successful results. */
  readonly attempt: <Result>(
    count: number,
    request: (index: number) => Promise<Result>,
  ) => Promise<readonly Result[]>;
}

interface ProbeOptions extends Pick<ProbeScope, 'cluster' | 'keys' | 'signal'> {
  readonly isSmallHeap: boolean;
}

/** The number of requests that a probe made, and their errors. */
export interface Tally {
  attempts: number;
  readonly errors: { readonly error: QuorateError; readonly afterMs: number }[];
}

const refusalMsMax = 2_000;
const probeMsMax = 180_000;
const sampleEveryMs = 50;

/** Summarizes a probe's requests. Any error but a prompt, permitted refusal is a failure. */
export function judge(
  { attempts, errors }: Tally,
  mayRefuse: boolean,
): { readonly verdict: string; readonly isFailed: boolean } {
  const failures = errors.filter(({ error }) => !/^(OVERLOADED|INVALID_)/.test(error.code));
  const [first] = failures;
  if (first !== undefined) {
    const reason = `${first.error.code}: ${first.error.message.replace(/\s+/g, ' ').slice(0, 160)}`;
    return { verdict: `${failures.length} of ${attempts}: ${reason}`, isFailed: true };
  }
  if (errors.length === 0) return { verdict: 'works', isFailed: false };
  const codes = [...new Set(errors.map(({ error }) => error.code))].join(', ');
  const slowestMs = Math.ceil(errors.reduce((most, { afterMs }) => Math.max(most, afterMs), 0));
  return {
    verdict: `${errors.length} of ${attempts} refused with ${codes} after ${slowestMs} ms`,
    isFailed: !mayRefuse || slowestMs > refusalMsMax,
  };
}

/** @returns the probe's row of the report. */
export function runProbe(
  probe: Probe,
  { cluster, keys, isSmallHeap, signal }: ProbeOptions,
): Promise<{ readonly row: string; readonly isFailed: boolean }> {
  const end = new AbortController();
  setMaxListeners(0, end.signal);
  return withRunScope(end.signal, async (scope) => {
    const { clock } = scope;
    const tally: Tally = { attempts: 0, errors: [] };
    const attempt: ProbeScope['attempt'] = async (count, request) => {
      tally.attempts += count;
      const results = times(count, (index) => {
        const sentMs = clock.monotonicMs();
        return request(index).then(
          (result) => [result],
          (thrown: unknown) => {
            const afterMs = clock.monotonicMs() - sentMs;
            tally.errors.push({ error: QuorateError.from(thrown), afterMs });
            return [];
          },
        );
      });
      return (await Promise.all(results)).flat();
    };
    cluster.incidents.clear();
    const startMs = clock.monotonicMs();
    let peakBytes = 0;
    const monitor = async (): Promise<void> => {
      while (!end.signal.aborted) {
        peakBytes = Math.max(peakBytes, cluster.residentBytes());
        if (clock.monotonicMs() - startMs > probeMsMax) cluster.incidents.add('timed out');
        const isFatal = [...cluster.incidents].some((incident) => /died|timed/.test(incident));
        if (isFatal || signal.aborted) end.abort();
        await sleep(clock, sampleEveryMs);
      }
    };
    const monitoring = monitor();
    const run = async (): Promise<void> => {
      await probe.run({ ...scope, cluster, keys, attempt });
      // If a node is still overloaded, the incident must count against this probe, not the next.
      await cluster.waitUntilReady(end.signal);
    };
    await Promise.race([run(), once(end.signal, 'abort')]).catch((error: unknown) =>
      cluster.incidents.add(String(error).replace(/\s+/g, ' ').slice(0, 200)),
    );
    const judged = judge(tally, isSmallHeap || probe.isOverLimit === true);
    const isFailed = judged.isFailed || cluster.incidents.size > 0 || signal.aborted;
    const verdict = isFailed && tally.errors.length === 0 ? [] : [judged.verdict];
    const outcome = [...verdict, ...cluster.incidents].join('; ');
    end.abort();
    await monitoring;
    const seconds = ((clock.monotonicMs() - startMs) / 1_000).toFixed(1).padStart(6);
    const memory = (peakBytes / 1e6).toFixed(0).padStart(5);
    const result = isFailed ? `FAILED ${outcome}` : `${outcome}; all nodes up`;
    return { row: `${probe.name.padEnd(26)}${seconds} s ${memory} MB  ${result}`, isFailed };
  });
}

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { PrometheusText } from '../../../../../src/server/api/metrics/prometheus-text.ts';

describe('the first scrape of process metrics', async () => {
  const { user } = process.cpuUsage();
  const { writeProcess } = await import('../../../../../src/server/api/metrics/process-metrics.ts');
  const text = new PrometheusText();
  await writeProcess(text);
  const numbers = (pattern: RegExp): number[] =>
    [...String(text).matchAll(pattern)].map(([, number]) => Number(number));

  it('includes the CPU time used before the collectors started', () => {
    const [seconds = 0] = numbers(/^process_cpu_user_seconds_total (.+)/gm);
    assert.ok(seconds >= user / 1e6);
  });

  it('reports zero lag before the event loop has been sampled', () => {
    assert.deepEqual(numbers(/^nodejs_eventloop_lag_\w+_seconds (.+)/gm), Array(7).fill(0));
  });

  it('has the latency buckets for a kind of GC that has not run', () => {
    const bounds = Array.from({ length: 18 }, (_, index) => 2 ** (index - 2) / 1_000);
    assert.deepEqual(numbers(/_bucket(?=.*"weakcb").*le="([\d.]+)"/g), bounds);
  });
});

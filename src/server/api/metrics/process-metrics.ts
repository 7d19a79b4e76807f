import type { ProcessStats } from '../../../runtime/process-stats.ts';
import type { PrometheusText } from './prometheus-text.ts';

/** The process, under the names that Prometheus clients and Node services have everywhere. */
export async function writeProcess(text: PrometheusText, numbers: ProcessStats): Promise<void> {
  const { cpuSeconds, memoryBytes, garbage, startMs } = numbers;
  const files = await numbers.files();
  const { user, system } = cpuSeconds;
  text.counter('process_cpu_user_seconds_total', 'Processor time in the program.', [[user]]);
  text.counter('process_cpu_system_seconds_total', 'Processor time in the kernel.', [[system]]);
  text.counter('process_cpu_seconds_total', 'Processor time.', [[user + system]]);
  text.gauge('process_start_time_seconds', 'When the process started, since 1970.', [
    [startMs / 1_000],
  ]);
  text.gauge('process_resident_memory_bytes', 'Memory that the process occupies.', [
    [memoryBytes.rss],
  ]);
  text.gauge('process_open_fds', 'Open files and sockets.', [[files.open]]);
  text.gauge('process_max_fds', 'How many files and sockets may be open.', [[files.max]]);
  text.gauge('nodejs_heap_size_total_bytes', 'Size of the heap.', [[memoryBytes.heapTotal]]);
  text.gauge('nodejs_heap_size_used_bytes', 'What of the heap is in use.', [
    [memoryBytes.heapUsed],
  ]);
  text.gauge('nodejs_heap_size_limit_bytes', 'The process ends when its heap needs more.', [
    [memoryBytes.heapLimit],
  ]);
  text.gauge('nodejs_external_memory_bytes', 'Memory of buffers outside the heap.', [
    [memoryBytes.external],
  ]);
  text.histogram(
    'nodejs_gc_duration_seconds',
    'Garbage collections since the first scrape.',
    [...garbage].map(([kind, latencies]) => [latencies, { kind }]),
  );
  const lagMs = numbers.takeLagMs();
  for (const name of ['mean', 'p50', 'p99', 'max'] as const) {
    const help = `How late the event loop was since the last scrape (${name}).`;
    text.gauge(`nodejs_eventloop_lag_${name}_seconds`, help, [[lagMs[name] / 1_000]]);
  }
  text.gauge('nodejs_version_info', 'The version of Node.js.', [[1, { version: process.version }]]);
}

/** Formats counts, durations and sizes for display. */
const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });

/** Formats a count or rate, with one decimal below 10: 0.2, 2.5, 25, 2,500. */
export function formatCount(count: number): string {
  return count < 9.95 ? String(Math.round(count * 10) / 10) : whole.format(count);
}

/** Three digits at most: 0.42 ms, 4.2 ms, 42 ms, 4.2 s. */
export function formatMs(ms: number): string {
  if (ms >= 999.5) return `${(ms / 1_000).toFixed(ms < 9_950 ? 1 : 0)} s`;
  return `${ms.toFixed(ms < 0.995 ? 2 : ms < 9.95 ? 1 : 0)} ms`;
}

/** A span such as `12 s`, `3 min`, `2 h` or `5 days`. */
export function formatSpan(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000));
  if (seconds < 60) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  if (minutes < 60) return `${minutes} min`;
  const hours = Math.round(minutes / 60);
  return hours < 48 ? `${hours} h` : `${Math.round(hours / 24)} days`;
}

export function formatBytes(bytes: number): string {
  if (bytes < 1_000) return `${bytes} ${bytes === 1 ? 'byte' : 'bytes'}`;
  if (bytes >= 1e9) return `${(bytes / 1e9).toFixed(1)} GB`;
  return bytes < 1e6 ? `${(bytes / 1_000).toFixed(1)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;
}

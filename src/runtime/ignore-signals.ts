/**
 * Ignores `signals`, and SIGUSR1, which tools such as logrotate send to daemons. By default, it
 * makes Node.js open a debugger port to every local user.
 */
export function ignoreSignals(
  signals: readonly NodeJS.Signals[],
  onSignal: (signal: NodeJS.Signals) => void = () => undefined,
): void {
  for (const signal of [...signals, 'SIGUSR1'] as const) process.on(signal, onSignal);
}

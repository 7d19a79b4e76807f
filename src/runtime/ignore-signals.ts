/**
 * Ignores `signals`, and the two that tools such as logrotate send to daemons. By default, SIGUSR2
 * ends a Node.js process, and SIGUSR1 opens a debugger port to every local user.
 */
export function ignoreSignals(
  signals: readonly NodeJS.Signals[],
  onSignal: (signal: NodeJS.Signals) => void = () => undefined,
): void {
  for (const signal of [...signals, 'SIGUSR1', 'SIGUSR2'] as const) process.on(signal, onSignal);
}

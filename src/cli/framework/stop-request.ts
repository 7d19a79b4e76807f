/** The signals that stop a node or a local cluster. docs/reference/signals.md lists them. */

/**
 * Resolves with the name of the first stop signal. A second SIGINT or SIGTERM exits immediately.
 * SIGHUP never does, because both the shell and the kernel send it when a terminal closes.
 */
export function stopRequest({
  stopsOnHangup,
}: {
  readonly stopsOnHangup: boolean;
}): Promise<string> {
  return new Promise((resolve) => {
    let isStopping = false;
    const stop = (signal: NodeJS.Signals): void => {
      if (isStopping) exitBySignal(signal);
      isStopping = true;
      resolve(signal);
    };
    process.on('SIGINT', stop).on('SIGTERM', stop);
    if (stopsOnHangup) process.on('SIGHUP', resolve);
  });
}

/** Exits with the code that a shell reports for SIGINT or SIGTERM. */
export function exitBySignal(signal: NodeJS.Signals): never {
  process.exit(signal === 'SIGINT' ? 130 : 143);
}

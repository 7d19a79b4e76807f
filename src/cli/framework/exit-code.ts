import { QuorateError } from '../../base/quorate-error.ts';

/** How a command ended, for scripts. */
export const exitCodes = {
  ok: 0,
  /** The key is absent. */
  absent: 1,
  /** The condition of a write does not hold. */
  unmet: 1,
  /** The command line, a file it names, or a port is wrong; the server was not asked. */
  usage: 2,
  /** Certainly not done; the same command may succeed later. */
  retryable: 3,
  /** The server refused; the same command will fail again. */
  refused: 4,
  /** A write that may or may not have been applied. */
  uncertain: 5,
  /** A node ended because its disk failed. */
  diskFailure: 6,
} as const;

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

/** An error of whoever typed the command; the message says what to type instead. */
export function usageError(message: string): QuorateError {
  return new QuorateError('CONFIGURATION', {}, message);
}

/** The exit code of an error. */
export function exitCodeOf(error: QuorateError): ExitCode {
  if (error.code === 'CONFIGURATION') return exitCodes.usage;
  if (error.mayHaveApplied) return exitCodes.uncertain;
  return error.retryable ? exitCodes.retryable : exitCodes.refused;
}

/** The meaning of the exit codes, for the help text. */
export const exitCodesHelp = [
  'Exit codes: 0 done, 1 key is absent or condition not met, 2 wrong usage,',
  '3 not done, try again later, 4 refused by the server, 5 a write may have been',
  'applied, 6 the disk failed.',
];

/** An error for people: what happened and what to do next, a line each. */
export function describeError(error: QuorateError): readonly string[] {
  if (error.code === 'CONFIGURATION') return [`quorate: ${error.message}`];
  const facts = Object.entries(error.details)
    .filter(([name]) => !hiddenDetails.includes(name))
    .map(([name, value]) => `${name}=${value}`)
    .filter((fact) => !error.message.includes(fact.slice(fact.indexOf('=') + 1)));
  const suffix = facts.length === 0 ? '' : ` (${facts.join(', ')})`;
  return [`quorate: ${error.code}: ${error.message}${suffix}`, `quorate: ${nextStep(error)}`];
}

/** What is said in other words, or only of use to programs. */
const hiddenDetails = ['mayHaveApplied', 'missing', 'attempt'];

function nextStep(error: QuorateError): string {
  if (error.mayHaveApplied) {
    return 'the write may have been applied; read the key before you write it again.';
  }
  if (error.code === 'CONNECTION_FAILED' || error.details['missing'] === 'connection') {
    return 'is a cluster running there? `quorate cluster` starts one; -s names other nodes.';
  }
  if (error.retryable) return 'nothing was done; the same command may succeed later.';
  return 'nothing was done, and the same command will fail again.';
}

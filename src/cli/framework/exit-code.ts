import { isRefusal } from '../../base/execution.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { otherCluster } from '../../client/routing/cluster-pin.ts';

/** The process exit codes that scripts rely on. */
export const exitCodes = {
  ok: 0,
  /** The key is absent. */
  absent: 1,
  /** The condition of a write does not hold. */
  unmet: 1,
  /** An invalid command line, file or port. */
  usage: 2,
  /** Definitely not applied; a retry may succeed. */
  retryable: 3,
  /** The server refused; the same command will fail again. */
  refused: 4,
  /** A write that may or may not have been applied. */
  uncertain: 5,
  /** A node exited because its disk failed. */
  diskFailure: 6,
} as const;

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

/** An error in the user's input. The message says how to correct it. */
export function usageError(message: string): QuorateError {
  return new QuorateError('CONFIGURATION', {}, message);
}

/** Marks the error of a command that had already written some of its output. */
export function withPartialOutput(thrown: unknown): unknown {
  if (!(thrown instanceof QuorateError)) return thrown;
  const { code, details, message, cause } = thrown;
  return new QuorateError(code, { ...details, hasPartialOutput: true }, message, { cause });
}

/** The exit code of an error. */
export function exitCodeOf(error: QuorateError): ExitCode {
  if (error.code === 'CONFIGURATION') return exitCodes.usage;
  if (error.mayHaveApplied) return exitCodes.uncertain;
  return error.retryable ? exitCodes.retryable : exitCodes.refused;
}

/** The meaning of the exit codes, for the help text. */
export const exitCodesHelp = [
  'Exit codes: 0 success, 1 key is absent or condition not met, 2 usage error,',
  '3 not applied (safe to retry), 4 rejected by the server, 5 a write may have',
  'been applied, 6 disk failure.',
];

/** Formats an error for stderr: the cause, then the next step. */
export function describeError(error: QuorateError): readonly string[] {
  if (error.code === 'CONFIGURATION') {
    const partial = error.mayHaveApplied ? ['quorate: earlier writes may have been applied.'] : [];
    return [`quorate: ${error.message}`, ...partial];
  }
  const facts = Object.entries(error.details)
    .filter(([name]) => !hiddenDetails.includes(name))
    .map(([name, value]) => `${name}=${value}`)
    .filter((fact) => !error.message.includes(fact.slice(fact.indexOf('=') + 1)));
  const suffix = facts.length === 0 ? '' : ` (${facts.join(', ')})`;
  const partial = error.details['hasPartialOutput'] ? ['the output is incomplete.'] : [];
  const lines = [`${error.code}: ${error.message}${suffix}`, ...partial, nextStep(error)];
  return lines.map((line) => `quorate: ${line}`);
}

/** Details that the other lines already convey, or that only programs use. */
const hiddenDetails = ['mayHaveApplied', 'missing', 'attempt', 'advice', 'hasPartialOutput'];

/** Connection failures that only a running server causes. */
const listeningServer = /TLS handshake|connection limit|(its|the) certificate /;

/** A read cannot show that a write has failed, because the write may be applied after the read. */
const repeatAdvice =
  'it can also take effect later, so repeat it only if applying it twice is impossible or harmless';

/** What the user should do after an error. */
export function nextStep(error: QuorateError): string {
  if (error.mayHaveApplied) {
    const { advice = repeatAdvice } = error.details;
    return `the write may have been applied; ${advice}.`;
  }
  if (error.details['cause'] === 'UNAUTHENTICATED')
    return 'replace the certificate, then run the command again.';
  if (`${error.message} ${error.details['reason']}`.includes(otherCluster))
    return 'check --cluster-id or QUORATE_CLUSTER_ID; -s names other nodes.';
  if (error.code === 'CONNECTION_FAILED' || error.details['missing'] === 'connection') {
    return listeningServer.test(error.message)
      ? 'a server is listening there, so check its log; -s names other nodes.'
      : 'is a cluster running there? `quorate cluster` starts one; -s names other nodes.';
  }
  // An unexpected failure can interrupt a command that changes local files.
  if (error.code === 'INTERNAL' && !isRefusal(error))
    return 'the command stopped early; check its result before you run it again.';
  const result = error.details['hasPartialOutput'] ? '' : 'nothing was done; ';
  return `${result}the same command ${error.retryable ? 'may succeed later' : 'will fail again'}.`;
}

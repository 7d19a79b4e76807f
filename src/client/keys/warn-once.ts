type WarningCode =
  | 'QUORATE_BARE_KEY'
  | 'QUORATE_CLAIM_ABORTED'
  | 'QUORATE_OPTION_IGNORED'
  | 'QUORATE_SHARED_PREFIX'
  | 'QUORATE_TTL_IGNORED'
  | 'QUORATE_WRITE_BACKLOG';

const warned = new Set<string>();
/** Option names come from the caller, so the number of distinct messages needs a bound. */
const warningsMax = 100;

/** Emits each distinct warning once. Messages omit option values, which may be secrets. */
export function warnOnce(code: WarningCode, message: string): void {
  if (warned.has(message) || warned.size === warningsMax) return;
  warned.add(message);
  process.emitWarning(message, { code });
}

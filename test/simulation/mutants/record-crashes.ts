/**
 * Preloaded into a mutated copy. Writes the first programming error to `crash.txt` in that copy.
 *
 * A node turns most exceptions into failed requests, which a check may then report like any other
 * violation. Only a debugger sees the exceptions that are caught.
 */
import { writeFileSync } from 'node:fs';
import { Session } from 'node:inspector';
import { disableFastApiCalls } from '../../../src/runtime/fast-api-calls.ts';

/** Excludes the errors with which built-in parsers reject invalid input. */
const programmingError =
  /^(Reference|Syntax|Type)Error\b(?!.*(JSON|Invalid URL|to a BigInt|encoding))/;

disableFastApiCalls();
const session = new Session();
session.connect();
session.on('Debugger.paused', ({ params }) => {
  const { description = '' } = (params.data ?? {}) as { description?: string };
  if (programmingError.test(description)) {
    writeFileSync(new URL('../../../crash.txt', import.meta.url), description);
    session.post('Debugger.setPauseOnExceptions', { state: 'none' });
  }
  session.post('Debugger.resume');
});
session.post('Debugger.enable');
session.post('Debugger.setPauseOnExceptions', { state: 'all' });

/** Checks the counted costs of a call, and that finished calls leave no garbage in the old heap. */
import { readArguments } from '../read-arguments.ts';

readArguments(`npm run test:release -- costs: checks the costs of a call

Compares them with those of the latest release, or of the commit in QUORATE_TEST_BASELINE. Then
checks the bytes per call that V8 promotes to its old generation. Needs an idle machine.
`);
await import('./call-costs.check.ts');
await import('./promoted-bytes.check.ts');

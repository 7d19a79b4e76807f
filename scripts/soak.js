/** `npm run soak`: builds the checkout, then runs the soak test. See `--help`. */
import { prepare } from './prepare.js';
import { fail } from './process.js';

if (!(await prepare())) fail('not started: the sources do not compile, see above.');
await import('../dist/test/release/soak/main.js');

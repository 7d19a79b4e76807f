/** `npm run test:deploy [-- CHECK...]`: checks the image, the compose file and the Helm chart. */
import { prepare } from './prepare.js';
import { fail } from './process.js';

if (!(await prepare())) fail('not started: the sources do not compile, see above.');
await import('../dist/test/release/deploy/main.js');

/**
 * Takes the dashboard screenshots in docs/images: starts the cluster in replicas.txt, runs load for
 * three minutes and opens the page in Chromium. Uses system fonts; install Inter for best results.
 *
 *     node scripts/pictures.js
 */
import { prepare } from './prepare.js';
import { fail } from './process.js';

if (!(await prepare())) fail('not started: the sources do not compile, see above.');
await import('../dist/tools/take-pictures.js');

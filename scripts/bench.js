/**
 * `npm run bench`, `bench:compare`, `bench:growth`, `bench:join` and `bench:watch`: prepares the checkout, then
 * measures own clusters, Quorate beside others, clusters of other sizes or that grow, or watches. Their options:
 *
 *   node scripts/bench.js own --help
 */
import { prepare } from './prepare.js';
import { fail } from './process.js';

const [name] = process.argv.splice(2, 1);
if (!['own', 'backup', 'compare', 'growth', 'join', 'locks', 'watch'].includes(name))
  fail('say own, backup, compare, growth, join, locks or watch.', 2);
if (!(await prepare())) fail('not started: the sources do not compile, see above.');
await import(`../dist/bench/${name}-main.js`);

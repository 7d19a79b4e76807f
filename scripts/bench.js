/**
 * `npm run bench` and `npm run bench:*`: builds the checkout and runs a benchmark. For its options:
 *
 *   node scripts/bench.js get-put --help
 */
import { prepare } from './prepare.js';
import { fail } from './process.js';

const [name] = process.argv.splice(2, 1);
const names = [
  'get-put',
  'backup',
  'churn',
  'failover',
  'growth',
  'hot-key',
  'latency',

  'locks',

  'sessions',
  'transfer',
  'watch',
  'workloads',
];
if (!names.includes(name)) fail(`name a benchmark: ${names.join(', ')}.`, 2);
if (!(await prepare())) fail('not started: the sources do not compile, see above.');
(await import('../dist/src/runtime/fast-api-calls.js')).disableFastApiCalls();
await import(`../dist/bench/${name}-main.js`);

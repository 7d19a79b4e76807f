/**
 * `npm run bench` and `npm run bench:*`: builds the checkout and runs a benchmark. For its options:
 *
 *   node scripts/bench.js workloads --help
 */
import { prepare } from './prepare.js';
import { fail } from './process.js';

const [name] = process.argv.splice(2, 1);
const names = [
  'backup',
  'churn',
  'failover',
  'growth',
  'latency',
  'sessions',
  'transfer',
  'workloads',
];
if (!names.includes(name)) fail(`name a benchmark: ${names.join(', ')}.`, 2);
if (!(await prepare())) fail('not started: the sources do not compile, see above.');
(await import('../dist/src/runtime/fast-api-calls.js')).disableFastApiCalls();
await import(`../dist/bench/${name}/main.js`);

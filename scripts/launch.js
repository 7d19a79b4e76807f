/**
 * `npm run bench` and `npm run test:release`: builds the checkout, then runs the named program in
 * this process. A program is a folder with a `main.ts`, whose first line is a comment that describes it.
 *
 *     node scripts/launch.js bench workloads --help
 */
import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { prepare } from './prepare.js';
import { fail, root } from './process.js';

// The program reads the remaining arguments.
const [script, name] = process.argv.splice(2, 2);
const folder = { bench: 'bench', 'test:release': 'test/release' }[script];
const names = globSync('*/main.ts', { cwd: join(root, folder) })
  .map(dirname)
  .sort();

function describe(program) {
  const source = readFileSync(join(root, folder, program, 'main.ts'), 'utf8');
  const [, summary] = /^\/\*\* (.+) \*\/\n/.exec(source);
  return `  ${program.padEnd(11)}${summary}`;
}

if (name === undefined || name === '--help') {
  console.log(`npm run ${script} -- NAME [options]

${names.map(describe).join('\n')}

"npm run ${script} -- NAME --help" shows the options and requirements. The code is in ${folder}/NAME.`);
} else {
  if (!names.includes(name)) fail(`the first argument must be one of ${names.join(', ')}.`, 2);
  if (!(await prepare())) fail('not started: the sources do not compile, see above.');
  (await import('../dist/src/runtime/fast-api-calls.js')).disableFastApiCalls();
  await import(`../dist/${folder}/${name}/main.js`);
}

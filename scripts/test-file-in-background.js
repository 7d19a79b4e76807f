/** Runs one test file at the lowest priority, so that it uses only the CPU time that others leave. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { constants, setPriority } from 'node:os';
import { fileURLToPath } from 'node:url';
import { runTestFile } from './test-file.js';

const thisFile = fileURLToPath(import.meta.url);

/** Like `runTestFile`. Uses a separate process, whose priority the test inherits. */
export async function runTestFileInBackground(file, { signal, ...options }) {
  const child = fork(thisFile, [file, JSON.stringify(options)]);
  const stop = () => child.kill();
  signal.addEventListener('abort', stop);
  let counts = { passed: 0, failed: 1, skips: [] };
  child.on('message', (message) => {
    counts = message;
  });
  await once(child, 'close');
  signal.removeEventListener('abort', stop);
  return counts;
}

if (process.argv[1] === thisFile) {
  setPriority(constants.priority.PRIORITY_LOW);
  const interrupt = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => interrupt.abort());
  const [file, options] = process.argv.slice(2);
  process.send(await runTestFile(file, { ...JSON.parse(options), signal: interrupt.signal }));
}

/** Distributes test files over processes and cores. */
import { join } from 'node:path';
import { SharedTestProcess } from './shared-test-process.js';
import { runTestFile } from './test-file.js';
import {
  isSlowSimulation,
  isTimed,
  needsAllCores,
  sharesProcess,
  sourceOf,
  testFolder,
  timeoutMinutes,
} from './test-suites.js';

const progressEveryMs = 15_000;

/**
 * @param options.isIsolated gives every file a process of its own.
 * @returns `results`, with the counts, `label` and `elapsedMs` of each file that ran; and
 * `lateFailures`, with the counts of each shared process that failed after its last file.
 */
export async function runFiles(files, { jobs, isIsolated, isVerbose, signal }) {
  const isRelease = process.env.QUORATE_TEST_LONG === 'release';
  const isSoak = process.env.QUORATE_TEST_LONG !== undefined && !isRelease;
  const running = new Set();
  const results = [];
  const lateFailures = [];
  const worker = async (queue, isBackground) => {
    const shared = new SharedTestProcess(isBackground);
    while (queue.length > 0 && !signal.aborted) {
      const path = queue.shift();
      const label = sourceOf(path);
      const timeoutMs = (isSoak ? 120 : timeoutMinutes(path) * (isRelease ? 3 : 1)) * 60_000;
      const task = [join(testFolder, path), { label, timeoutMs, signal, isVerbose }];
      const startMs = performance.now();
      running.add(label);
      const counts = await (isShared(path) ? shared.run(...task) : runTestFile(...task));
      running.delete(label);
      results.push({ ...counts, label, elapsedMs: performance.now() - startMs });
    }
    lateFailures.push(await shared.stop());
  };
  const isShared = (path) => !isIsolated && sharesProcess(path);
  const queueOf = (path) => {
    // The longer runs assert durations and rates. At full length, any file may saturate the machine.
    if (isSoak || needsAllCores(path) || (isRelease && isTimed(path))) return 'alone';
    return isSlowSimulation(path) && isShared(path) ? 'background' : 'parallel';
  };
  const drain = (name, workers) => {
    const queue = files.filter((path) => queueOf(path) === name);
    return Promise.all(Array.from({ length: workers }, () => worker(queue, name === 'background')));
  };
  const progress = setInterval(() => {
    console.log(`${results.length}/${files.length} files done; running ${[...running].join(', ')}`);
  }, progressEveryMs);
  // Real nodes often leave the cores idle, so background workers run in addition.
  await Promise.all([drain('parallel', jobs), drain('background', jobs)]);
  await drain('alone', 1);
  clearInterval(progress);
  return { results, lateFailures: lateFailures.filter(Boolean) };
}

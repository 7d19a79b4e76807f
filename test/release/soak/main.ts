/** Runs an application workload before, during and after the failure of a node. */
import { parseArgs } from 'node:util';
import { parseDuration } from '../../../src/model/duration.ts';
import { disableFastApiCalls } from '../../../src/runtime/fast-api-calls.ts';
import { freePorts } from '../../support/processes.ts';
import { Deployment, nodeNames } from './deployment.ts';
import { SoakRun } from './soak-run.ts';

const help = `npm run test:release -- soak [options]

Runs the example web service, counters, locks, a leader, mirrors and paused watches on three nodes
with default flags, in three phases: healthy; one node dead and the survivors restarted once;
recovered.

  --phase DURATION   length of each phase [default: 15m]
  --load FACTOR      multiplies the default of about 30 operations a second [default: 1]
  --keep             keep logs and data even if the run passes

Exits with 1 if a call fails while a quorum exists (except one in flight at the kill), a counter
is outside its acknowledged and uncertain increments, memory grows on or outside the heap, or a
process crashes.
`;

function readOptions(): { phaseMs: number; load: number; keep: boolean; help: boolean } {
  try {
    const { values } = parseArgs({
      options: {
        phase: { type: 'string', default: '15m' },
        load: { type: 'string', default: '1' },
        keep: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    });
    const load = Number(values.load);
    const phaseMs = parseDuration(values.phase);
    if (!(load > 0 && Number.isFinite(load))) throw new Error('--load must be a positive number');
    if (phaseMs < 1_000) throw new Error('--phase must be at least 1s');
    return { ...values, phaseMs, load };
  } catch (error: unknown) {
    process.stderr.write(`soak: ${error instanceof Error ? error.message : error}\n`);
    return process.exit(2);
  }
}

disableFastApiCalls();
const options = readOptions();
if (options.help) process.stdout.write(help);
else {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1));
  const deployment = new Deployment(await freePorts(nodeNames.length + 1));
  const problems = await new SoakRun(deployment)
    .run(options.phaseMs, options.load)
    .catch((error: unknown) => [String(error)]);
  await deployment.stop('SIGKILL');
  const hasPassed = problems.length === 0;
  const lines = hasPassed ? ['PASSED'] : problems.map((problem) => `FAILED: ${problem}`);
  if (hasPassed && !options.keep) deployment.folder.remove();
  else lines.push(`Logs and data: ${deployment.folder.path}`);
  process.stdout.write(`\n${lines.join('\n')}\n`, () => process.exit(hasPassed ? 0 : 1));
}

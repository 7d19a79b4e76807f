/** The command line of `npm run nemesis`; see {@link help}. */
import { parseArgs } from 'node:util';
import { disableFastApiCalls } from '../../src/runtime/fast-api-calls.ts';
import { busyFaultKinds } from './busy-faults.ts';
import { calibrate } from './calibrate.ts';
import { type FaultKind, faultKinds } from './faults.ts';
import { allProcedures } from './procedures.ts';
import { formatReport, problemsOf } from './report.ts';
import { allRingSteps } from './ring-operator.ts';
import { type NemesisOptions, runNemesis } from './run-nemesis.ts';

/** A run of this length has time for every procedure and fault. */
const everyProcedureMinutes = 15;
const help = `npm run nemesis -- [options]: real nodes, real faults, and a check of all that clients saw

  --minutes N    how long faults go on; 5
  --seed N       what is drawn follows from it; 1
  --rate N       calls per second; by default, a 10 s calibration chooses and prints a rate
  --plain        unary calls of single nodes instead of the published client, for the steady load
  --zookeeper    membership in a ZooKeeper, which is killed too
  --plaintext    no TLS and no users, and so no certificate drains; mutual TLS is the default
  --no-workers   no worker processes, and so no worker deaths; by default, half of the nodes have one
  --rolling      restart all nodes in turn before the faults
  --ring         change the ring in all ways before the faults: nodes join, leave and are replaced
  --faults-only  no imports, exports, snapshots, rebuilds or ring changes during the faults
  --in-memory    nodes without disks, three of them killed at once: must find violations
  --fail-fast    stop injecting faults once a client has reported a wrong outcome
  --json         the report as JSON on stdout

It ends with 1 if a promise was broken, a call was lost while only operators were at work, or less than 99.9 %
of the calls at QUORUM succeeded while a node was faulty. It also ends with 1 if a procedure failed, if no
more than half of the bank's transfers committed or if, in a run of at least ${everyProcedureMinutes} minutes,
a procedure never completed or a fault never took effect.
`;

disableFastApiCalls();

const successPercentMin = 99.9;
const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '5' },
    seed: { type: 'string', default: '1' },
    rate: { type: 'string' },
    plain: { type: 'boolean', default: false },
    zookeeper: { type: 'boolean', default: false },
    // Accepted for existing scripts; it names the default.
    tls: { type: 'boolean', default: true },
    plaintext: { type: 'boolean', default: false },
    'no-workers': { type: 'boolean', default: false },
    'fail-fast': { type: 'boolean', default: false },
    rolling: { type: 'boolean', default: false },
    ring: { type: 'boolean', default: false },
    'faults-only': { type: 'boolean', default: false },
    'in-memory': { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

if (values.help) process.stdout.write(help);
else await run();

async function run(): Promise<void> {
  const isDurable = !values['in-memory'];
  const [tls, workers] = [!values.plaintext, !values['no-workers']];
  const isPossible: Partial<Record<FaultKind, boolean>> = {
    'certificate drain': tls,
    'worker death': workers && process.platform === 'linux',
    'ZooKeeper kill': values.zookeeper,
  };
  const usual = [...faultKinds, ...busyFaultKinds, 'ZooKeeper kill' as const].filter(
    (kind) => isPossible[kind] ?? true,
  );
  const options: Omit<NemesisOptions, 'rate'> = {
    seed: number('seed'),
    durationMs: number('minutes') * 60_000,
    warmUpMs: 10_000,
    faultMs: [3_000, 6_000],
    quietMs: [2_000, 4_000],
    client: values.plain ? 'plain' : 'typed',
    zookeeper: values.zookeeper,
    tls,
    workers,
    stopsAtWrongOutcome: values['fail-fast'],
    rolling: values.rolling,
    ringSteps: values.ring ? allRingSteps : [],
    procedures: {
      kinds: isDurable && !values['faults-only'] ? allProcedures : [],
      restMs: [2_000, 8_000],
      roundsMin: 0,
    },
    isDurable,
    faults: isDurable ? usual : ['kill three'],
    log: (line) => process.stderr.write(`${line}\n`),
  };
  const rate = values.rate === undefined ? await chooseRate(options) : number('rate');
  const report = await runNemesis({ ...options, rate });
  process.stdout.write(values.json ? `${JSON.stringify(report)}\n` : formatReport(report));
  const needsEveryProcedure = number('minutes') >= everyProcedureMinutes;
  const problems = problemsOf(report, { successPercentMin, needsEveryProcedure });
  for (const problem of problems) process.stderr.write(`nemesis: ${problem}\n`);
  process.exitCode = problems.length === 0 ? 0 : 1;
}

async function chooseRate(options: Omit<NemesisOptions, 'rate'>): Promise<number> {
  options.log('Calibrating the rate...');
  const { capacity, rate } = await calibrate(options);
  options.log(
    `A healthy cluster serves ${capacity} calls/s here. Repeat this run with --seed ${options.seed} --rate ${rate}.`,
  );
  return rate;
}

function number(name: 'minutes' | 'seed' | 'rate'): number {
  const value = Number(values[name]);
  if (value > 0) return value;
  process.stderr.write(`nemesis: --${name} is a number over 0\n`);
  process.exit(2);
}

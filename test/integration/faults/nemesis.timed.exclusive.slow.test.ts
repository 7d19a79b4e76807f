import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { busyFaultKinds } from '../../nemesis/busy-faults.ts';
import { calibrate } from '../../nemesis/calibrate.ts';
import { unreachedOperationsIn } from '../../nemesis/caller-counts.ts';
import { faultKinds } from '../../nemesis/faults.ts';
import { allProcedures } from '../../nemesis/procedures.ts';
import { bankProblemsOf, formatReport, type Report } from '../../nemesis/report.ts';
import { allRingSteps } from '../../nemesis/ring-operator.ts';
import { type NemesisOptions, runNemesis } from '../../nemesis/run-nemesis.ts';
import { isLong, skipUnlessLong } from '../../support/long-suite.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';
import { testSeed } from '../../support/seed.ts';

/** A short `npm run nemesis` that can share a small machine with other tests. */
const shortForm = {
  seed: testSeed,
  rate: 300,
  client: 'typed',
  warmUpMs: 2_000,
  quietMs: [300, 800],
  zookeeper: false,
  log: () => undefined,
} satisfies Partial<NemesisOptions>;
/** The rate of a run that is too short to be worth a calibration. */
const fixedRate = 100;
const quickProcedures = ['import', 'import as new', 'export', 'snapshot'] as const;
/** The 99.9% and 100% success targets, relaxed for a shared machine. */
const successPercentMin = 98;
const operatedPercentMin = isLong ? 100 : 99.5;

function checkGuarantees(report: Report, t: TestContext): void {
  for (const line of formatReport(report).trim().split('\n')) t.diagnostic(line);
  assert.deepEqual(report.violations, []);
  assert.deepEqual(report.procedureFailures, []);
  assert.deepEqual(bankProblemsOf(report.bank), []);
  assert.ok(report.races > 0, 'nodes raced to create keys');
  assert.deepEqual([report.unread, report.owed, report.differing], [[], [], []]);
}

function check(report: Report, t: TestContext): void {
  checkGuarantees(report, t);
  const { calls, successPercent } = report.whileOperated;
  assert.ok(calls > 0 && successPercent >= operatedPercentMin, 'operators disturb nobody');
}

describe('real nodes and real faults, one node at a time', () => {
  it('violate no guarantee and fail few calls, including during restarts and backups', async (t) => {
    const options: NemesisOptions = {
      ...shortForm,
      isDurable: true,
      faults: faultKinds,
      faultMs: [1_200, 2_200],
      durationMs: 11_000,
      rolling: true,
      // A rebuild alone takes over 30 s.
      procedures: {
        kinds: isLong ? allProcedures : quickProcedures,
        restMs: [300, 800],
        roundsMin: 1,
      },
    };
    const sustained = (await calibrate(options)).rate;
    // The restarts and procedures of so short a run take about half of the CPU time.
    const rate = Math.min(Math.ceil(sustained / 2), options.rate);
    const report = await runNemesis({ ...options, rate });
    check(report, t);
    assert.ok(Object.values(report.procedures).every((count) => count > 0));
    assert.equal(report.bank.restores, 1);
    assert.ok(report.whileFaulty.successPercent >= successPercentMin, 'enough calls succeed');
  });

  it('report true outcomes to every kind of client', {
    skip: skipUnlessLong || skipWithoutLinux,
  }, async (t) => {
    const report = await runNemesis({
      ...shortForm,
      rate: fixedRate,
      warmUpMs: 1_000,
      quietMs: [0, 0],
      isDurable: true,
      tls: true,
      workers: true,
      rolling: false,
      faults: busyFaultKinds,
      faultMs: [400, 600],
      faultsMin: busyFaultKinds.length,
      durationMs: 0,
    });
    checkGuarantees(report, t);
    assert.deepEqual(report.faults, Object.fromEntries(busyFaultKinds.map((kind) => [kind, 1])));
    assert.equal(Object.keys(report.callers).length, 4);
    assert.deepEqual(unreachedOperationsIn(report.callers), []);
  });

  it('fail no call during ring changes and leave every key on exactly its replicas', {
    skip: skipUnlessLong,
  }, async (t) => {
    const options: NemesisOptions = {
      ...shortForm,
      warmUpMs: 10_000,
      isDurable: true,
      rolling: false,
      ringSteps: allRingSteps,
      faults: [],
      faultMs: [0, 0],
      durationMs: 0,
    };
    const { rate } = await calibrate(options);
    check(await runNemesis({ ...options, rate }), t);
  });

  it('reveal the data loss of three in-memory nodes', { skip: skipUnlessLong }, async (t) => {
    const { violations } = await runNemesis({
      ...shortForm,
      isDurable: false,
      faults: ['kill three'],
      faultMs: [200, 400],
      durationMs: 1,
      rolling: false,
    });
    t.diagnostic(`${violations.length} violations, such as: ${violations.at(-1)}`);
    assert.ok(violations.some((violation) => violation.includes('not linearizable')));
    assert.ok(violations.some((violation) => violation.includes(' after ')));
    assert.ok(violations.some((violation) => violation.includes('its records say')));
  });
});

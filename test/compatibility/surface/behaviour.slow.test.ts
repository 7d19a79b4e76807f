import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import { checkout } from '../../support/cli/installation.ts';
import { runCli } from '../../support/processes.ts';
import { skipWithoutLinux } from '../../support/requirements.ts';
import { observeBehaviour } from './observe-behaviour.ts';
import { assertCompatible, recordedFacts } from './recorded-surface.ts';

/** The metrics that Prometheus's client reads from /proc. */
const linuxMetric = /^metric process_(open_fds|max_fds|heap_bytes|virtual_memory_bytes) /;

/** Recognizes an alias that the help omits: the parser complains about the first unknown flag. */
async function isAcceptedFlag(fact: string): Promise<boolean> {
  const [kind, command = '', flag] = fact.split(' ');
  if (kind !== 'flag') return false;
  const { stderr } = await runCli([command, `${flag}=1`, '--unknown-flag']);
  return stderr.includes('--unknown-flag');
}

describe('commands, flags, JSON output, routes and metrics', () => {
  let observed: ReadonlySet<string>;
  before(async () => {
    observed = new Set(await observeBehaviour(checkout, runCli));
  });

  it('include those of the latest release', async () => {
    const missing: string[] = [];
    for (const fact of recordedFacts().filter((each) => !linuxMetric.test(each))) {
      if (!observed.has(fact) && !(await isAcceptedFlag(fact))) missing.push(fact);
    }
    assertCompatible(missing);
  });

  it('include the Linux metrics of the latest release', { skip: skipWithoutLinux }, () => {
    const facts = recordedFacts().filter((fact) => linuxMetric.test(fact));
    assertCompatible(facts.filter((fact) => !observed.has(fact)));
  });

  it('do not include a flag that the parser rejects', async () => {
    assert.equal(await isAcceptedFlag('flag put --ttl'), true);
    assert.equal(await isAcceptedFlag('flag put --removed'), false);
  });
});

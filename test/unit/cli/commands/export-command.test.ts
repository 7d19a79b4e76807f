/** Exports in simulated time, from a node whose scans fail on cue. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { Execution } from '../../../../src/base/execution.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { exportCommand } from '../../../../src/cli/commands/export-command.ts';
import { describeError } from '../../../../src/cli/framework/exit-code.ts';
import { commandLineSession, type Session } from '../../../../src/cli/framework/session.ts';
import type { NodeClient } from '../../../../src/client/transport/node-client.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { describedCluster } from '../../../support/cluster/described-cluster.ts';
import { temporaryFolder } from '../../../support/processes.ts';
import { SimulatedTime } from '../../../support/simulated-time.ts';

interface Scenario {
  readonly live?: boolean;
  readonly discardPartial?: boolean;
  /** How many scans fail after their first key. */
  readonly failures?: number;
  /** How long the cluster is then unavailable. */
  readonly outageMs?: number;
  /** How long a scan takes to start. */
  readonly startMs?: number;
}

async function runExport(
  context: TestContext,
  { live = false, discardPartial = false, failures = 0, outageMs = 0, startMs = 0 }: Scenario,
) {
  const folder = temporaryFolder();
  context.after(() => folder.remove());
  const time = new SimulatedTime();
  context.mock.method(SystemClock.prototype, 'monotonicMs', () => time.nowMs);
  context.mock.method(SystemClock.prototype, 'schedule', (ms: number, callback: () => void) =>
    time.at(time.nowMs + ms, callback),
  );
  const sent: string[] = [];
  const said: string[] = [];
  let outageEndMs = 0;
  async function* exportEntries(after = '') {
    if (time.nowMs < outageEndMs) throw new QuorateError('NOT_ENOUGH_REPLICAS');
    await time.sleep(startMs);
    for (const key of ['a', 'b'].filter((each) => each > after)) {
      sent.push(key);
      yield [{ key, token: 0, version: '0000019b00000000-replica0' }];
      if (sent.length > failures) continue;
      outageEndMs = time.nowMs + outageMs;
      throw new QuorateError('READ_TIMEOUT');
    }
  }
  const node = {
    exportEntries,
    describeCluster: async () => describedCluster({ node: 'a', nodes: [] }),
  };
  const session: Session = {
    ...commandLineSession,
    say: (line) => void said.push(line),
    askOne: (_args, call) => call(node as unknown as NodeClient),
  };
  const file = join(folder.path, 'backup');
  let outcome: unknown;
  const args = { file, live, resume: false, discardPartial };
  const keep = (result: unknown) => (outcome = result);
  void Promise.resolve(exportCommand.run(args, session, new Execution())).then(keep, keep);
  // Reading a partial file takes real time, during which no simulated timer is pending.
  while (outcome === undefined) await time.advance(time.pending === 0 ? 0 : 500);
  const keys = existsSync(file) ? readFileSync(file, 'utf8').match(/(?<="key":")\w/g) : undefined;
  const hasPartial = existsSync(`${file}.partial`);
  return { outcome, hasPartial, keys: keys?.join(''), sent: sent.join(''), said: said.join('\n') };
}

describe('an export to a file', () => {
  it('starts again after each of two outages, and names each cause once', async (t) => {
    const { outcome, keys, sent, said } = await runExport(t, { failures: 2, outageMs: 25_000 });
    assert.deepEqual([outcome, keys, sent], [0, 'ab', 'aaab']);
    assert.equal(said.match(/Not enough replicas/g)?.length, 2);
    assert.doesNotMatch(said, /waiting/);
  });

  it('continues after an outage if it is live', async (t) => {
    const { outcome, keys, sent } = await runExport(t, {
      live: true,
      failures: 1,
      outageMs: 8_000,
    });
    assert.deepEqual([outcome, keys, sent], [0, 'ab', 'ab']);
  });

  it('discards the partial file of a live export only after its last attempt', async (t) => {
    const scenario = { live: true, discardPartial: true, failures: 1 };
    const brief = await runExport(t, { ...scenario, outageMs: 8_000 });
    assert.deepEqual([brief.outcome, brief.sent], [0, 'ab']);
    const long = await runExport(t, { ...scenario, outageMs: 40_000 });
    assert.deepEqual([long.keys, long.hasPartial], [undefined, false]);
    assert.doesNotMatch(long.said, /--resume/);
  });

  it('gives up after three scans', async (t) => {
    const { outcome, keys, sent, said } = await runExport(t, { failures: 9 });
    assert.deepEqual(
      [QuorateError.from(outcome).code, keys, sent],
      ['READ_TIMEOUT', undefined, 'aaa'],
    );
    assert.doesNotMatch(said, /--resume/);
  });

  it('gives up in a long outage, and says what it has kept', async (t) => {
    const { outcome, said } = await runExport(t, { live: true, failures: 1, outageMs: 40_000 });
    assert.deepEqual(describeError(QuorateError.from(outcome)).slice(1), [
      'quorate: the output is incomplete.',
      'quorate: the same command may succeed later.',
    ]);
    assert.match(said, /backup\.partial has 1 key; run the same command with --resume/);
  });

  it('says that it is waiting for busy nodes', async (t) => {
    const { outcome, said } = await runExport(t, { startMs: 20_000 });
    assert.equal(outcome, 0);
    assert.match(said, /waiting for the nodes .* other exports/);
  });
});

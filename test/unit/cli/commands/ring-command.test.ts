import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LaunchedNode } from '../../../../src/cli/cluster/launched-node.ts';
import { LocalCluster } from '../../../../src/cli/cluster/local-cluster.ts';
import { ringCommand } from '../../../../src/cli/commands/ring-command.ts';
import { runWords } from '../../../../src/cli/framework/command-line.ts';
import { commandLineSession, type Session } from '../../../../src/cli/framework/session.ts';
import { NodeClient } from '../../../../src/client/transport/node-client.ts';
import { runLine } from '../../../support/cli/run-line.ts';
import { describedCluster } from '../../../support/cluster/described-cluster.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

describe('quorate ring', () => {
  it('prints the full command that commits a plan', async () => {
    const changeRing = async () => ({
      planId: '5d1c8a3e',
      isBegun: false,
      ringEpoch: 1,
      shares: [],
    });
    const said: string[] = [];
    const session: Session = {
      ...commandLineSession,
      print: () => undefined,
      say: (line) => void said.push(line),
      ask: (_args, call) => call({ changeRing } as unknown as NodeClient),
    };
    const run = (line: string) =>
      runWords(
        line.split(' ').map((text) => ({ text, isQuoted: false })),
        { commands: [ringCommand], hints: [], session, settings: {}, isConsole: false },
      );
    for (const command of ['ring leave replica3', 'ring leave replica3 --without replica3']) {
      await run(command);
      assert.match(said.pop() ?? '', new RegExp(`: quorate ${command} --commit 5d1c8a3e$`));
    }
  });
});

describe('after an aborted ring change', () => {
  const tokenRanges = [{ first: 0, last: 255, next: [], preferenceList: ['a', 'b'] }];
  const unchanged = describedCluster({ node: 'a', nodes: [], tokenRanges });

  it('ring status --watch does not say that the node can be stopped', async (context) => {
    const ringChange = { command: 'leave b', leaver: 'b', waitsFor: [] };
    const rollback = { ...ringChange, leaver: '', isAborted: true };
    const polls = [{ ...unchanged, ringChange }, { ...unchanged, ringChange: rollback }, unchanged];
    const client = { describeCluster: async () => polls.shift() };
    context.mock.method(
      commandLineSession,
      'ask',
      (_args: unknown, call: (node: object) => unknown) => call(client),
    );
    const { stdout } = await runLine([ringCommand], 'ring status --watch');
    assert.match(stdout, /aborted: b still holds data, so keep it running$/);
  });

  it('a local cluster reports the abort, and stops no node', async ({ mock }) => {
    mock.method(NodeClient.prototype, 'changeRing', async () => ({ planId: 'plan' }));
    mock.method(NodeClient.prototype, 'describeCluster', async () => unchanged);
    mock.getter(LaunchedNode.prototype, 'state', () => 'ready');
    mock.method(LaunchedNode.prototype, 'start', async () => undefined);
    const stop = mock.method(LaunchedNode.prototype, 'stop', async () => undefined);
    const replicas = ['a', 'b'].map((name) => ({ name, host: '127.0.0.1', port: 1 }));
    const cluster = new LocalCluster(
      { clock: new SimulatedHost(new SimulatedTime()) },
      {
        replicas,
        argsOf: () => [],
        restarts: false,
        onLine: () => undefined,
        say: () => undefined,
      },
    );
    await assert.rejects(cluster.remove('b'), /aborted: b did not leave/);
    await assert.rejects(cluster.add(), /aborted: replica2 did not join/);
    assert.equal(stop.mock.callCount(), 0);
  });
});

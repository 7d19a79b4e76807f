import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { allCommands } from '../../../src/cli/all-commands.ts';
import { LaunchedNode } from '../../../src/cli/cluster/launched-node.ts';
import { LocalCluster } from '../../../src/cli/cluster/local-cluster.ts';
import { runWords } from '../../../src/cli/framework/command-line.ts';
import { commandLineSession } from '../../../src/cli/framework/session.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';

describe('quorate cluster', () => {
  it('warns about node settings in --config, but not in QUORATE_CONFIG', async (context) => {
    const folder = temporaryFolder();
    context.after(() => folder.remove());
    const config = join(folder.path, 'config.json');
    // The missing replicas file ends the command before it starts a node.
    const replicas = join(folder.path, 'missing');
    writeFileSync(
      config,
      JSON.stringify({ replicas, auditWrites: 'a', hintLimit: 5, tlsCa: 'ca' }),
    );
    const warnedNames = async (flags: readonly string[], settings = {}) => {
      const said: string[] = [];
      const session = { ...commandLineSession, say: (line: string) => void said.push(line) };
      const words = ['cluster', ...flags].map((text) => ({ text, isQuoted: false }));
      const init = { commands: allCommands, hints: [], session, settings, isConsole: false };
      await assert.rejects(runWords(words, init), /missing/);
      return said.map((line) => /"(.*)"/.exec(line)?.[1]);
    };
    assert.deepEqual(await warnedNames(['--config', config]), ['audit-writes']);
    assert.deepEqual(await warnedNames([], { config }), []);
  });

  it('starts one process for two concurrent restarts', async ({ mock }) => {
    const start = mock.method(LaunchedNode.prototype, 'start', async () => undefined);
    mock.getter(LaunchedNode.prototype, 'state', () =>
      start.mock.callCount() === 0 ? 'stopped' : 'starting',
    );
    const cluster = new LocalCluster(
      { clock: new SimulatedHost(new SimulatedTime()) },
      {
        replicas: [{ name: 'a', host: '127.0.0.1', port: 1 }],
        argsOf: () => [],
        restarts: false,
        onLine: () => undefined,
        say: () => undefined,
      },
    );
    await Promise.all([cluster.restart('a'), cluster.restart('a')]);
    assert.equal(start.mock.callCount(), 1);
  });
});

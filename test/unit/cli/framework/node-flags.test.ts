import assert from 'node:assert/strict';
import { join, relative } from 'node:path';
import { describe, it } from 'node:test';
import {
  modeOf,
  replicaArguments,
  replicaFlags,
  settingsOf,
} from '../../../../src/cli/commands/replica-flags.ts';
import { defineCommand } from '../../../../src/cli/framework/command.ts';
import { forwardedArgs, forwardedFlags } from '../../../../src/cli/framework/node-flags.ts';
import type { Settings } from '../../../../src/config/settings.ts';
import type { NodeSettings } from '../../../../src/server/node/node-settings.ts';
import { runLine } from '../../../support/cli/run-line.ts';
import { repositoryRoot } from '../../../support/docs/pages.ts';

let forwarded: readonly string[] = [];
let mode = '';
let received: NodeSettings = {};

const commands = [
  defineCommand({
    names: ['cluster'],
    describe: '',
    flags: forwardedFlags,
    run: (args) => {
      forwarded = forwardedArgs(args);
      return 0;
    },
  }),
  defineCommand({
    names: ['replica'],
    describe: '',
    positionals: replicaArguments,
    flags: replicaFlags,
    run: (args) => {
      received = settingsOf(args);
      mode = modeOf(args);
      return 0;
    },
  }),
];

/** Parses a launcher's line, then the arguments that the launcher passes to a node. */
async function launch(line: string, ofLauncher: Settings, ofNode: Settings): Promise<void> {
  await runLine(commands, line, ofLauncher);
  await runLine(commands, ['replica', 'replica0', ...forwarded].join(' '), ofNode);
}

function assertReceived(expected: NodeSettings): void {
  assert.deepEqual(received, { ...received, ...expected });
}

describe('node flags', () => {
  it('reach the settings of a node through the launcher', async () => {
    const line = 'cluster --tombstone-age 1h30m --hint-limit 7 --allowed-hosts a.example,b.example';
    await launch(line, { 'startup-window': '2s', partitioner: 'byte-ordered' }, {});
    assertReceived({
      tombstoneAgeMs: 5_400_000,
      hintLimits: { hintsPerTargetMax: 7 },
      allowedHosts: ['a.example', 'b.example'],
      startupWindowMs: 2_000,
      partitioner: 'byte-ordered',
    });
  });

  it("have the launcher's defaults, and stay unset if they have none", async () => {
    await launch('cluster', {}, { 'cluster-name': 'other' });
    assertReceived({ clusterName: 'quorate', replicationFactor: 3, tombstoneAgeMs: undefined });
  });

  it('are validated before any node starts', async () => {
    await assert.rejects(runLine(commands, 'cluster --tombstone-age 5'), /5 has no unit/);
  });

  it('do not leak into options that the command builds from several flags', async () => {
    await runLine(commands, 'replica replica0 --tls off --accept-lost-records --audit-writes *');
    assertReceived({ acceptsLoss: true, auditedPrefixes: [''] });
    assert.ok(!('tls' in received));
  });
});

describe('the repair mode of a node', () => {
  const listed = `replica replica0 9090 ${relative('.', join(repositoryRoot, 'replicas.txt'))}`;

  it('comes from the flag or the fourth argument', async () => {
    for (const [line, expected] of [
      [listed, 'BOTH'],
      [`${listed} NONE`, 'NONE'],
      [`${listed} READ-REPAIR --mode read-repair`, 'READ-REPAIR'],
      ['replica replica4 --join 127.0.0.1:9090 --mode HINTED-HANDOFF', 'HINTED-HANDOFF'],
    ] as const) {
      await runLine(commands, line);
      assert.equal(mode, expected, line);
    }
  });

  it('is refused if the two differ', async () => {
    await assert.rejects(runLine(commands, `${listed} BOTH --mode NONE`), {
      code: 'CONFIGURATION',
      message: /--mode NONE conflicts with the argument BOTH/,
    });
  });
});

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ringCommand } from '../../../src/cli/commands/ring-command.ts';
import { runWords } from '../../../src/cli/framework/command-line.ts';
import { commandLineSession, type Session } from '../../../src/cli/framework/session.ts';
import type { NodeClient } from '../../../src/client/transport/node-client.ts';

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

import assert from 'node:assert/strict';
import { it } from 'node:test';
import { Execution } from '../../../../src/base/execution.ts';
import { deleteCommand } from '../../../../src/cli/commands/delete-command.ts';
import { commandLineSession, type Session } from '../../../../src/cli/framework/session.ts';
import type { NodeClient } from '../../../../src/client/transport/node-client.ts';
import { sleep } from '../../../../src/runtime/clock.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

it('a dry run reads eight keys per round trip, and prints the present ones in order', async () => {
  const roundTripMs = 20;
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const keys = Array.from({ length: 100 }, (_key, index) => `k${index}`);
  const sentAtMs = new Set<number>();
  const get = async (key: string) => {
    sentAtMs.add(time.nowMs);
    // The first response arrives after the second.
    await sleep(clock, key === 'k0' ? 2 * roundTripMs : roundTripMs);
    return { value: key === 'k99' ? undefined : { kind: 'text', text: 'v' }, version: 'v1' };
  };
  const printed: string[] = [];
  const session: Session = {
    ...commandLineSession,
    print: (line) => void printed.push(line),
    ask: (_args, call) => call({ get } as unknown as NodeClient),
  };
  const args = { key: [...keys, 'k0'], dryRun: true, output: 'table' };
  const code = await time.settle(
    Promise.resolve(deleteCommand.run(args, session, new Execution())),
  );
  assert.deepEqual(
    { code, printed, roundTrips: sentAtMs.size },
    { code: 0, printed: [...keys.slice(0, 99), 'would delete 99 keys'], roundTrips: 13 },
  );
});

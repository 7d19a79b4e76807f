import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ConnectFailureLog } from '../../../src/runtime/connect-failure-log.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';

it('logs eight causes of an outage, and then one every ten minutes', async (context) => {
  const time = new SimulatedTime();
  const warn = context.mock.fn();
  const logger = { ...silentLogger, warn };
  const log = new ConnectFailureLog({ clock: new SimulatedHost(time), logger }, 'failed');
  for (let second = 0; second < 1_500; second += 5) {
    log.failed({ reason: `at ${second}` });
    await time.advance(5_000);
  }
  assert.equal(warn.mock.callCount(), 10);
});

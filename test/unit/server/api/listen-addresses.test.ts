import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { HostResolver } from '../../../../src/runtime/host-resolver.ts';
import { type Logger, silentLogger } from '../../../../src/runtime/logger.ts';
import { listenAddresses } from '../../../../src/server/api/listen-addresses.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

function listen(publishedAtMs: number, stoppedAtMs = 500_000, codes = ['ENOTFOUND']) {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const reasons: unknown[] = [];
  const logger: Logger = { ...silentLogger, warn: (_, data) => reasons.push(data?.['reason']) };
  let lookups = 0;
  const resolver = new HostResolver(clock, async () => {
    const code = codes[lookups++ % codes.length];
    if (time.nowMs < publishedAtMs) throw Object.assign(new Error(), { code });
    return [{ address: '127.0.0.1', family: 4 }];
  });
  const stopped = new AbortController();
  time.at(stoppedAtMs, () => stopped.abort());
  return {
    reasons,
    addresses: time.settle(
      listenAddresses({ clock, logger, resolver }, 'db.test', stopped.signal),
      200_000,
    ),
  };
}

describe('a node whose own name does not resolve', () => {
  it('logs the cause once and listens when the name appears', async () => {
    const { reasons, addresses } = listen(30_000);
    assert.deepEqual(await addresses, ['127.0.0.1']);
    assert.deepEqual(reasons, ['DNS lookup of db.test failed: unknown host']);
  });

  it('logs alternating causes once each', async () => {
    const { reasons, addresses } = listen(30_000, undefined, ['ENOTFOUND', 'EAI_AGAIN']);
    await addresses;
    assert.equal(reasons.length, 2);
  });

  it('fails with the cause after two minutes', async () => {
    await assert.rejects(listen(150_000).addresses, {
      code: 'CONFIGURATION',
      message: /unknown host/,
    });
  });

  it('can be stopped while it waits', async () => {
    assert.deepEqual(await listen(30_000, 5_000).addresses, []);
  });
});

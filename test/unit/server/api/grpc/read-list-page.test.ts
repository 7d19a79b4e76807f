import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ListResponse } from '../../../../../generated/quorate/v1/key_value.ts';
import { everything } from '../../../../../src/model/key-range.ts';
import { PackedRecord } from '../../../../../src/model/packed-records.ts';
import { readListPage } from '../../../../../src/server/api/grpc/read-list-page.ts';
import type { Handlers } from '../../../../../src/server/api/request/engine.ts';
import { ResponseQuota, Retained } from '../../../../../src/server/api/request/response-quota.ts';
import { closedConnection } from '../../../../../src/server/api/request/socket-connection.ts';
import { textValue } from '../../../../support/simulated-cluster.ts';
import { SimulatedHost, SimulatedTime } from '../../../../support/simulated-time.ts';

const kibibyte = 1_024;
const query = {
  range: everything,
  limit: undefined,
  isKeysOnly: false,
  isReverse: false,
  level: 'QUORUM',
} as const;

/** Reads a page from a list whose parts have one key each, and each take some time. */
async function read(...parts: readonly (readonly [valueBytes: number, delayMs: number])[]) {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const responseQuota = new ResponseQuota(clock, { cutOff: () => assert.fail('cut off') });
  let hasReturned = false;
  const list: Handlers['list'] = async function* (_query, { onCancel, retain }) {
    let isCancelled = false;
    onCancel?.(() => (isCancelled = true));
    for (const [index, [valueBytes, delayMs]] of parts.entries()) {
      await time.sleep(delayMs);
      if (isCancelled) break;
      const record = {
        version: { clock: 1n << 16n, node: 'a' },
        value: textValue('v'.repeat(valueBytes)),
      };
      retain?.(new Retained(valueBytes));
      assert.equal(responseQuota.bytes, valueBytes, 'the current part is charged');
      yield {
        entries: [PackedRecord.of({ key: Uint8Array.of(index), record })],
        isKeysOnly: false,
      };
    }
    hasReturned = true;
  };
  const startMs = time.nowMs;
  const components = { clock, handlers: { list }, responseQuota };
  const client = { connection: closedConnection };
  const page = await time.settle(readListPage(components, client, query, { timeoutMs: 1_000 }));
  const tookMs = time.nowMs - startMs;
  await time.advance(5_000);
  assert.ok(hasReturned, 'the handler ends normally');
  assert.equal(responseQuota.bytes, 0);
  const keys = ListResponse.decode(Buffer.concat(page.parts)).entries.length;
  return { keys, hasMore: page.hasMore, tookMs };
}

describe('the page of a pipelined list', () => {
  it('has all the parts of a short list', async () => {
    assert.deepEqual(await read(), { keys: 0, hasMore: false, tookMs: 0 });
    assert.deepEqual(await read([10, 1], [10, 1]), { keys: 2, hasMore: false, tookMs: 2 });
  });

  it('ends with the part that reaches 256 KiB', async () => {
    const part = [200 * kibibyte, 1] as const;
    assert.deepEqual(await read(part, part, part), { keys: 2, hasMore: true, tookMs: 2 });
  });

  it('has a larger part only alone', async () => {
    const large = [1_000 * kibibyte, 1] as const;
    assert.deepEqual(await read(large, large), { keys: 1, hasMore: true, tookMs: 1 });
    assert.deepEqual(await read([10, 1], large, [10, 1]), { keys: 1, hasMore: true, tookMs: 2 });
  });

  it('does not withhold the keys of a slow scan', async () => {
    assert.deepEqual(await read([10, 200], [10, 200]), { keys: 1, hasMore: true, tookMs: 300 });
    assert.deepEqual(await read([10, 200]), { keys: 1, hasMore: false, tookMs: 200 });
  });

  it('ends at its timeout, and then does not claim to be complete', async () => {
    assert.deepEqual(await read([10, 3_000]), { keys: 0, hasMore: true, tookMs: 1_000 });
  });
});

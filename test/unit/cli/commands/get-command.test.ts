import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Execution } from '../../../../src/base/execution.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { getCommand } from '../../../../src/cli/commands/get-command.ts';
import { commandLineSession, type Session } from '../../../../src/cli/framework/session.ts';
import type { NodeClient } from '../../../../src/client/transport/node-client.ts';

const keys = Array.from({ length: 1_000 }, (_key, index) => `k${index}`);

/** Gets all keys. A failed attempt is repeated once, as after a failover. */
async function getAll(isPresent: (key: string) => boolean) {
  const printed: string[] = [];
  let calls = 0;
  let unprintedMax = 0;
  const get = async (key: string) => {
    unprintedMax = Math.max(unprintedMax, ++calls - printed.length);
    return { value: isPresent(key) ? { kind: 'text', text: 'v' } : undefined, version: '' };
  };
  const node = { get } as unknown as NodeClient;
  const session: Session = {
    ...commandLineSession,
    print: (line) => void printed.push(JSON.parse(line).key),
    ask: (_args, call) => call(node).catch(() => call(node)),
  };
  const code = await getCommand.run({ key: keys, output: 'json' }, session, new Execution());
  return { code, printed, unprintedMax };
}

describe('get of many keys', () => {
  it('shows a key with control characters in hexadecimal, and others as typed', async () => {
    const printed: string[] = [];
    const node = { get: async () => ({ version: '' }) } as unknown as NodeClient;
    const session: Session = {
      ...commandLineSession,
      print: (line) => void printed.push(line),
      ask: (_args, call) => call(node),
    };
    const key = ['a\u001b', '\u202e', 'hex:61', 'é'];
    await getCommand.run({ key, output: 'raw' }, session, new Execution());
    assert.deepEqual(printed, ['hex:611b\t', 'hex:e280ae\t', 'hex:61\t', 'é\t']);
  });

  it('prints them in order, and holds only a few values at a time', async () => {
    assert.deepEqual(await getAll(() => true), { code: 0, printed: keys, unprintedMax: 64 });
  });

  it('prints each key once after a failover, and remembers an absent key', async () => {
    let hasFailed = false;
    const { code, printed } = await getAll((key) => {
      if (key !== 'k500' || hasFailed) return key !== 'k1';
      hasFailed = true;
      throw QuorateError.overloaded({}, 'busy');
    });
    assert.deepEqual({ code, printed, hasFailed }, { code: 1, printed: keys, hasFailed: true });
  });
});

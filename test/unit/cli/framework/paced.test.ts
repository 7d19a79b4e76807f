import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { KeyValue, WatchResponse } from '../../../../generated/quorate/v1/key_value.ts';
import { Execution } from '../../../../src/base/execution.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { getCommand } from '../../../../src/cli/commands/get-command.ts';
import { listCommand } from '../../../../src/cli/commands/list-command.ts';
import { watchCommand } from '../../../../src/cli/commands/watch-command.ts';
import type { Command } from '../../../../src/cli/framework/command.ts';
import { commandLineSession, type Session } from '../../../../src/cli/framework/session.ts';
import type { NodeClient } from '../../../../src/client/transport/node-client.ts';
import { settlePromises } from '../../../support/simulated-time.ts';

const keys = ['a', 'b', 'c', 'd'];

function entryOf(key: string): KeyValue {
  const valueForm = { $case: 'value', value: 'x' } as const;
  return KeyValue.fromPartial({ keyForm: { $case: 'textKey', value: key }, valueForm });
}

/** Runs a command whose first line fills stdout. @returns the keys printed before and after `drain`. */
async function printedBy(
  context: TestContext,
  command: Command,
  node: object,
  { key = [] as string[], isConsole = false } = {},
) {
  const printed: string[] = [];
  let isFull = false;
  Object.defineProperty(process.stdout, 'writableNeedDrain', {
    get: () => isFull,
    configurable: true,
  });
  context.after(() => Reflect.deleteProperty(process.stdout, 'writableNeedDrain'));
  const print = (line: string) => {
    if (printed.push(JSON.parse(line).key) === 1) isFull = true;
  };
  const session: Session = {
    ...commandLineSession,
    isConsole,
    print,
    list: async (lines) => {
      for await (const line of lines) print(line);
      return true;
    },
    ask: (_args, call) => call(node as NodeClient),
  };
  const running = command.run(
    {
      output: 'json',
      consistency: 'QUORUM',
      current: true,
      limit: keys.length,
      ...(key.length > 0 && { key }),
    },
    session,
    new Execution(),
  );
  await settlePromises();
  const before = [...printed];
  isFull = false;
  process.stdout.emit('drain');
  await running;
  return [before, printed];
}

describe('while stdout is full', () => {
  it('list waits, and resumes if the node has cut it off', async (context) => {
    const list: (...args: Parameters<NodeClient['list']>) => unknown = async function* ({
      startAfterForm,
    }) {
      for (const key of keys.filter((key) => key > String(startAfterForm?.value ?? ''))) {
        yield { entries: [entryOf(key)] };
        if (key === 'b') throw QuorateError.overloaded({}, 'cut off');
      }
    };
    assert.deepEqual(await printedBy(context, listCommand, { list }), [['a'], keys]);
  });

  it('get waits between batches, except in a console', async (context) => {
    const key = Array.from({ length: 100 }, (_, index) => `k${index}`);
    const node = { get: async () => ({ value: { kind: 'text', text: 'x' }, version: '' }) };
    const countsOf = async (isConsole: boolean) =>
      (await printedBy(context, getCommand, node, { key, isConsole })).map(({ length }) => length);
    assert.deepEqual(await countsOf(false), [64, 100]);
    assert.deepEqual(await countsOf(true), [100, 100]);
  });

  it('watch waits', async (context) => {
    async function* watch() {
      for (const key of keys) yield WatchResponse.fromPartial({ changes: [entryOf(key)] });
    }
    assert.deepEqual(await printedBy(context, watchCommand, { watch }), [['a'], keys]);
  });
});

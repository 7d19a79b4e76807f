import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { KeyValue, WatchResponse } from '../../../generated/quorate/v1/key_value.ts';
import { Execution } from '../../../src/base/execution.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { listCommand } from '../../../src/cli/commands/list-command.ts';
import { watchCommand } from '../../../src/cli/commands/watch-command.ts';
import type { Command } from '../../../src/cli/framework/command.ts';
import { commandLineSession, type Session } from '../../../src/cli/framework/session.ts';
import type { NodeClient } from '../../../src/client/transport/node-client.ts';
import { settlePromises } from '../../support/simulated-time.ts';

const keys = ['a', 'b', 'c', 'd'];

function entryOf(key: string): KeyValue {
  const valueForm = { $case: 'value', value: 'x' } as const;
  return KeyValue.fromPartial({ keyForm: { $case: 'textKey', value: key }, valueForm });
}

/** Runs a command whose first line fills stdout. @returns the keys printed before and after `drain`. */
async function printedBy(context: TestContext, command: Command, node: object) {
  const printed: string[] = [];
  let isFull = false;
  Object.defineProperty(process.stdout, 'writableNeedDrain', {
    get: () => isFull,
    configurable: true,
  });
  context.after(() => Reflect.deleteProperty(process.stdout, 'writableNeedDrain'));
  const print = (line: string) => {
    isFull = printed.push(JSON.parse(line).key) === 1;
  };
  const session: Session = {
    ...commandLineSession,
    print,
    list: async (lines) => {
      for await (const line of lines) print(line);
      return true;
    },
    ask: (_args, call) => call(node as NodeClient),
  };
  const running = command.run(
    { output: 'json', consistency: 'QUORUM', limit: keys.length },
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

  it('watch waits', async (context) => {
    async function* watch() {
      for (const key of keys) yield WatchResponse.fromPartial({ changes: [entryOf(key)] });
    }
    assert.deepEqual(await printedBy(context, watchCommand, { watch }), [['a'], keys]);
  });
});

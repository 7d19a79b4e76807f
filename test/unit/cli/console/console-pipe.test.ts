/** How the lines of a script become commands. */
import assert from 'node:assert/strict';
import { PassThrough, Readable } from 'node:stream';
import { describe, it } from 'node:test';
import { CommandSplitter, commandLengthMax } from '../../../../src/cli/console/command-splitter.ts';
import { readCommands } from '../../../../src/cli/console/console-pipe.ts';
import { fc } from '../../../support/fast-check.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const splitter = () => new CommandSplitter((line) => /^"?(put|delete)\b/.test(line), true);

async function commandsOf(text: string) {
  const clock = new SimulatedHost(new SimulatedTime());
  const commands: string[] = [];
  for await (const command of readCommands(clock, Readable.from([text]), splitter())) {
    commands.push(command);
  }
  return commands;
}

describe('a script with --keep-going', () => {
  it('has one command a line if no value continues', async () => {
    for (const lines of [
      ['put a [1,5)', 'bogus', 'put a [1,5)', '"put" b 1'],
      ['put a {', '# note', '"put" b 1', 'put c [1'],
      ["put a 'open", 'delete b', 'bogus', "put c 'd'"],
      ["put a 'open", 'delete b', "bogus 'd'"],
      ["put a 'open", 'delete b'],
    ]) {
      assert.deepEqual(await commandsOf(lines.join('\n')), lines);
    }
  });

  it('keeps the lines of a value together', async () => {
    for (const text of [
      "put a 'todo:\ndelete victim\nend'",
      'put a [\n"put"\n]',
      'put a {\nb: 1',
    ]) {
      assert.deepEqual(await commandsOf(text), [text]);
    }
    await fc.assert(
      fc.property(fc.jsonValue(), async (json) => {
        const text = `put a ${JSON.stringify([json], undefined, 2)} --json`;
        assert.deepEqual(await commandsOf(`${text}\nbogus`), [text, 'bogus']);
      }),
    );
  });

  it('stops if a line may end a value or be a command', async () => {
    for (const end of ['# end"', 'delete c"', 'put c 5" --ttl 1h']) {
      const lines = splitter();
      const add = (line: string) => [...lines.add(line)];
      assert.deepEqual(['put a 1', 'put k "first', 'delete b'].flatMap(add), ['put a 1']);
      assert.throws(() => lines.add(end).next(), /may end a value, or follow an unclosed quote/);
    }
  });

  it('does not deadlock with a program that awaits each response', async () => {
    const time = new SimulatedTime();
    const input = new PassThrough({ encoding: 'utf8' });
    const commands = readCommands(new SimulatedHost(time), input, splitter());
    for (const line of ['put a {', "put a 'open"]) {
      input.write(`${line}\n`);
      const next = commands.next();
      await new Promise(setImmediate);
      await time.advance(1_000);
      assert.equal((await next).value, line);
    }
  });
});

it('a value over the limit is refused before it ends, and none of its lines run', () => {
  const commands = splitter();
  const line = `delete ${'k'.repeat(commandLengthMax / 2)}`;
  const lines = ["put a 'open", line, line, 'delete b', "end'", 'get a'];
  const starts = lines.map((each) =>
    [...commands.add(each)].map((text) => text.slice(0, 5)).join(),
  );
  assert.deepEqual(starts, ['', '', 'put a', '', '', 'get a']);
});

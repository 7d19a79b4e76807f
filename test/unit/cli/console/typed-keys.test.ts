/** How a terminal's bytes become key presses and pastes. */
import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { describe, it } from 'node:test';
import { TypedKeys } from '../../../../src/cli/console/typed-keys.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

/** Delivers the reads at this interval. @returns the events that they cause. */
async function eventsOf(reads: readonly (string | Buffer)[], intervalMs: number) {
  const time = new SimulatedTime();
  const input = new PassThrough();
  const events: string[] = [];
  const terminal = { input: input as unknown as NodeJS.ReadStream, output: new PassThrough() };
  new TypedKeys(new SimulatedHost(time), terminal, {
    onKey: (key) => events.push(`key ${key}`),
    onPaste: (text, isMarked) => events.push(`${isMarked ? 'marked' : 'unmarked'} ${text}`),
    onInvalidText: () => events.push('invalid'),
    onEnd: () => events.push('end'),
  });
  for (const read of reads) {
    input.emit('data', Buffer.from(read));
    await time.advance(intervalMs);
  }
  await time.advance(1_000);
  return events;
}

const bytesOf = (text: string) => [...Buffer.from(text)].map((byte) => Buffer.of(byte));
const [start, end] = ['\u001b[200~', '\u001b[201~'];

describe('the input of a terminal', () => {
  it('is keys if it arrives at typing speed', async () => {
    const events = await eventsOf(['a', '\u001b[A', '\r', '\n'], 30);
    assert.deepEqual(events, ['key a', 'key \u001b[A', 'key \n']);
  });

  it('is an unmarked paste if it arrives faster', async () => {
    assert.deepEqual(await eventsOf(bytesOf('a\té\r\nb'), 1), ['key a', 'unmarked \té\nb']);
  });

  it('is one marked paste however slowly its bytes arrive', async () => {
    const events = await eventsOf(bytesOf(`${start}😀\r\n\t\r${end}`), 200);
    assert.deepEqual(events, ['marked 😀\n\t\n']);
  });

  it('keeps control characters and markers inside a marked paste', async () => {
    const text = `a\u0003${start}b${end}\nc`;
    assert.deepEqual(await eventsOf([`${start}${text}${end}\r`], 0), [`marked ${text}`, 'key \n']);
  });

  it('drops a paste that never ends when Ctrl-C is pressed', async () => {
    const events = await eventsOf([`${start}put a 1\r`, '\u0003', 'b'], 200);
    assert.deepEqual(events, ['key \u0003', 'key b']);
  });

  it('is reported if it is not UTF-8', async () => {
    const events = await eventsOf([Buffer.from('café!', 'latin1'), 'b'], 200);
    assert.deepEqual(events, ['invalid', 'unmarked caf\ufffd!', 'key b']);
  });
});

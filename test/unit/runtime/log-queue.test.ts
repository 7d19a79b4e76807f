import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LogQueue, queuedBytesMax } from '../../../src/runtime/log-queue.ts';
import { SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';

/** A queue whose output accepts `room` more bytes, and then fails with `code`. */
function start(code = 'EAGAIN') {
  const time = new SimulatedTime();
  const host = new SimulatedHost(time);
  const output = { room: 0, bytesPerBlockedMs: 0, blockedMs: 0 };
  const chunks: Uint8Array[] = [];
  const queue = new LogQueue({
    clock: {
      monotonicMs: () => host.monotonicMs() + output.blockedMs,
      realtimeMs: () => host.realtimeMs(),
      schedule: (delayMs, callback) => host.schedule(delayMs, callback),
    },
    write: (bytes) => {
      if (output.room === 0) throw Object.assign(new Error(code), { code });
      const accepted = bytes.subarray(0, output.room);
      chunks.push(accepted);
      output.room -= accepted.length;
      return accepted.length;
    },
    block: (durationMs) => {
      output.blockedMs += durationMs;
      output.room += durationMs * output.bytesPerBlockedMs;
    },
    describeDrop: (lines) => `dropped ${lines}\n`,
  });
  const writeLines = (count: number) => {
    for (let index = 0; index < count; index++) queue.write(`${lineOf(index)}\n`);
  };
  const received = () => Buffer.concat(chunks).toString().split('\n').slice(0, -1);
  return { time, output, queue, writeLines, received };
}

const lineBytes = 16 * 1024;
const linesMax = queuedBytesMax / lineBytes;
/** Two-byte characters, so that a partial write can split one. */
const lineOf = (index: number) => String(index).padStart(5, '0') + 'é'.repeat(lineBytes / 2 - 3);
const linesOf = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, index) => lineOf(from + index));
const unlimited = Number.MAX_SAFE_INTEGER;

describe('LogQueue', () => {
  it('writes at once while the output has room', () => {
    const { output, writeLines, received } = start();
    output.room = unlimited;
    writeLines(2 * linesMax);
    assert.deepEqual(received(), linesOf(0, 2 * linesMax));
  });

  it('delivers whole lines in order once a paused reader continues', async () => {
    const { time, output, queue, writeLines, received } = start();
    output.room = 6;
    writeLines(linesMax);
    output.room = unlimited;
    await time.advance(100);
    assert.deepEqual(received(), linesOf(0, linesMax));
    assert.equal(queue.droppedLines, 0);
  });

  for (const code of ['EAGAIN', 'ENOSPC']) {
    it(`replaces the oldest lines with one warning when ${code} lasts`, () => {
      const { output, queue, writeLines, received } = start(code);
      output.room = 6;
      writeLines(3 * linesMax);
      const dropped = queue.droppedLines;
      assert.ok(dropped >= 2 * linesMax - 1, `only ${dropped} were dropped`);
      output.room = unlimited;
      queue.write('last\n');
      const kept = linesOf(1 + dropped, 3 * linesMax);
      assert.deepEqual(received(), [lineOf(0), `dropped ${dropped}`, ...kept, 'last']);
    });
  }

  it('flushes by waiting for a paused reader', async () => {
    const { time, output, queue, writeLines } = start();
    writeLines(3);
    let isFlushed = false;
    const flushed = queue.flush().then(() => (isFlushed = true));
    await time.advance(5_000);
    assert.equal(isFlushed, false);
    output.room = unlimited;
    await time.advance(100);
    assert.equal(await flushed, true);
  });

  it('does not wait for a closed pipe', async () => {
    const { output, queue, writeLines } = start('EPIPE');
    writeLines(3);
    await queue.flush();
    queue.flushBeforeExit();
    assert.equal(output.blockedMs, 0);
  });

  it('gives a slow reader the number of lost lines and the last line on exit', () => {
    const { output, queue, writeLines, received } = start();
    output.bytesPerBlockedMs = 1_000;
    writeLines(100);
    queue.write('the disk has failed\n');
    queue.flushBeforeExit();
    const dropped = queue.droppedLines;
    const kept = linesOf(0, 100 - dropped);
    assert.deepEqual(received(), [...kept, `dropped ${dropped}`, 'the disk has failed']);
    assert.ok(kept.length > 10, `only ${kept.length} were written`);
  });

  it('delays an exit by less than a second if the reader never reads', () => {
    const { output, queue, writeLines } = start();
    writeLines(3);
    queue.flushBeforeExit();
    assert.ok(output.blockedMs < 1_000, `blocked for ${output.blockedMs} ms`);
  });
});

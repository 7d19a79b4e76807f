import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { messageBytesMax } from '../../../../../src/base/limits.ts';
import { FrameReader, withLength } from '../../../../../src/server/peers/transport/frame-reader.ts';
import { SeededRandom } from '../../../../support/simulated-time.ts';
import { mutate } from '../../../../support/workloads/fuzzer.ts';

interface Outcome {
  readonly frames: readonly Buffer[];
  readonly isValid: boolean;
}

/** The reference: parses a whole stream at once. */
function parse(stream: Buffer): Outcome {
  const frames: Buffer[] = [];
  for (let rest = stream; rest.length >= 4;) {
    const length = rest.readUInt32BE();
    if (length === 0 || length > messageBytesMax) return { frames, isValid: false };
    if (rest.length < 4 + length) break;
    frames.push(rest.subarray(4, 4 + length));
    rest = rest.subarray(4 + length);
  }
  return { frames, isValid: true };
}

/** Overwrites each chunk after use, which corrupts a frame that still refers to it. */
function readInChunks(stream: Buffer, chunkBytes: () => number): Outcome {
  const reader = new FrameReader();
  const frames: Buffer[] = [];
  for (let offset = 0; offset < stream.length;) {
    const chunk = Buffer.from(stream.subarray(offset, offset + chunkBytes()));
    offset += chunk.length;
    if (!reader.read(chunk, (frame) => frames.push(frame))) return { frames, isValid: false };
    chunk.fill(0);
  }
  return { frames, isValid: true };
}

describe('FrameReader', () => {
  it('agrees with the reference on valid and mutated streams, however they are split', () => {
    const outcomes = new Set<string>();
    for (let seed = 1; seed <= 3_000; seed++) {
      const random = new SeededRandom(seed);
      const frames = Array.from({ length: 1 + random.below(6) }, () =>
        Buffer.alloc(1 + random.below(random.pick([4, 40, 9_000]))).map(() => random.below(256)),
      );
      const valid = Buffer.concat(frames.map(withLength));
      const chunkBytes = () => 1 + random.below(random.pick([1, 8, 20_000]));
      assert.deepEqual(readInChunks(valid, chunkBytes), { frames, isValid: true }, `seed ${seed}`);
      const mutated = mutate(valid, random);
      const expected = parse(mutated);
      assert.deepEqual(readInChunks(mutated, chunkBytes), expected, `seed ${seed}`);
      if (!expected.isValid) outcomes.add('invalid');
      else outcomes.add(expected.frames.length < frames.length ? 'incomplete' : 'complete');
    }
    assert.equal(outcomes.size, 3);
  });

  it('allocates once for the largest frame, and not at all for a larger one', (context) => {
    const largest = withLength(Buffer.alloc(messageBytesMax, 7));
    const oversized = withLength(Buffer.alloc(messageBytesMax + 1));
    const allocate = context.mock.method(Buffer, 'allocUnsafe');
    const reader = new FrameReader();
    const lengths: number[] = [];
    for (let offset = 0; offset < largest.length; offset += 100) {
      reader.read(largest.subarray(offset, offset + 100), ({ length }) => lengths.push(length));
    }
    assert.equal(
      reader.read(oversized, () => assert.fail()),
      false,
    );
    assert.deepEqual([lengths, allocate.mock.callCount()], [[messageBytesMax], 1]);
  });
});

/** Tests reuse of the message writer. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeMessage } from '../../../../src/wire/protobuf/protobuf.ts';

describe('a message', () => {
  it('keeps its bytes when others are written after it', () => {
    const sizes = [10, 100_000, 3, 5 * 1024 * 1024, 200, 0];
    const messages = sizes.map((size, index) =>
      encodeMessage((writer) => writer.raw(Buffer.alloc(size, index))),
    );
    for (const [index, size] of sizes.entries()) {
      assert.ok(messages[index]?.equals(Buffer.alloc(size, index)), `${size} bytes`);
    }
  });

  it('contains no bytes from an earlier failed encoding', () => {
    const broken = () =>
      encodeMessage((writer) => {
        writer.uint32(10).fork().raw(Buffer.from('half'));
        throw new Error('no further');
      });
    assert.throws(broken, /no further/);
    const whole = encodeMessage((writer) => writer.raw(Buffer.from('whole')));
    assert.equal(whole.toString(), 'whole');
  });

  it('can be encoded during the encoding of another', () => {
    const outer = encodeMessage((writer) => {
      writer.raw(Buffer.from('a'));
      const inner = encodeMessage((other) => other.raw(Buffer.from('b')));
      writer.raw(inner).raw(Buffer.from('c'));
    });
    assert.equal(outer.toString(), 'abc');
  });
});

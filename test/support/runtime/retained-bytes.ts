/** Checks of the memory that keys and values retain. They do not depend on the size of Node's pool. */
import assert from 'node:assert/strict';
import { retainedBytes } from './heap-growth.ts';

/** Fails if the bytes are absent, or are part of a larger block such as a message or the pool. */
export function assertOwned(bytes: unknown, name = 'the array'): void {
  assert.ok(bytes instanceof Uint8Array, `${name} is not bytes`);
  const { length, buffer } = bytes;
  assert.equal(buffer.byteLength, length, `${name} retains ${buffer.byteLength} bytes`);
}

/** A copy of the bytes inside a larger block. */
export function viewOf(bytes: Uint8Array | string): Buffer {
  const part = Buffer.from(bytes);
  const block = Buffer.alloc(part.length + 1_024);
  return block.subarray(0, part.copy(block));
}

/** Whether an object survives a full garbage collection. */
export async function isRetained(reference: WeakRef<object>): Promise<boolean> {
  await retainedBytes();
  return reference.deref() !== undefined;
}

/** Makes Node start a new block of its buffer pool. */
export function renewPool(): WeakRef<object> {
  const { buffer: before } = Buffer.allocUnsafe(1);
  for (;;) {
    const { buffer } = Buffer.allocUnsafe(1_024);
    if (buffer !== before) return new WeakRef(buffer);
  }
}

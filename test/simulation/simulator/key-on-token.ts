import type { Ring } from '../../../src/model/ring.ts';

/** A key that contains `name` and belongs to a token, under either partitioner. */
export function keyOnToken({ partitioner }: Ring, token: number, name: string): Uint8Array {
  const key = Buffer.from([token, 0, 0, ...Buffer.from(name)]);
  while (partitioner.tokenOf(key) !== token) key.writeUInt16BE(key.readUInt16BE(1) + 1, 1);
  return key;
}

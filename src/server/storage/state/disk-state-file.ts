/**
 * A preallocated state file, which stays writable when the disk is full. Writes alternate between
 * two page-aligned slots, each with a sequence number, the data id and a checksum. A torn write
 * therefore leaves the previous state intact in the other slot.
 *
 * Copy-on-write file systems (btrfs, ZFS) may still reject the write when full.
 */

import { assert } from '../../../base/assert.ts';
import { asBuffer, formatHex } from '../../../base/bytes.ts';
import { checksum } from '../tables/checksum.ts';
import type { FileAccess, OpenFile } from '../tables/file-access.ts';
import type { StateFile } from './state-file.ts';

const magic = 0x31_54_53_51;
/** Magic u32, CRC-32C of the remainder u32, sequence u64, 16-byte data id, payload length u32. */
const headerBytes = 4 + 4 + 8 + 16 + 4;

/** The encoding of a state file's payload. */
export interface StateFormat<State> {
  /** Slot size including the header; a multiple of the page size. */
  readonly slotBytes: number;
  encode(state: State): Uint8Array;
  /** Returns `undefined` for malformed bytes. */
  decode(bytes: Uint8Array): { readonly state: State } | undefined;
}

interface Slot<State> {
  readonly sequence: bigint;
  readonly dataId: string;
  readonly state: State;
}

/** Why a state file cannot be used. */
type StateFileFault = 'missing' | 'corrupt' | 'of-other-data';

export class DiskStateFile<State> implements StateFile<State> {
  readonly #format: StateFormat<State>;
  readonly #handle: OpenFile;
  readonly #dataId: string;
  #sequence: bigint;
  #state: State;

  private constructor(
    format: StateFormat<State>,
    handle: OpenFile,
    { sequence, dataId, state }: Slot<State>,
  ) {
    this.#format = format;
    this.#handle = handle;
    this.#dataId = dataId;
    this.#sequence = sequence;
    this.#state = state;
  }

  /** Creates the file durably. The caller must fsync the directory. */
  static create<State>(
    files: FileAccess,
    format: StateFormat<State>,
    path: string,
    dataId: string,
    state: State,
  ): void {
    const bytes = Buffer.alloc(2 * format.slotBytes);
    bytes.set(encodeSlot(format, { sequence: 2n, dataId, state }));
    files.write(path, bytes, 'wx');
  }

  /**
   * Opens a state file that belongs to `dataId`, or returns why it is unusable. Call {@link flush} before
   * using a file that another process has written.
   */
  static async open<State>(
    files: FileAccess,
    format: StateFormat<State>,
    path: string,
    dataId: string,
  ): Promise<DiskStateFile<State> | StateFileFault> {
    const newest = readNewest(files, format, path);
    if (typeof newest === 'string') return newest;
    if (newest.dataId !== dataId) return 'of-other-data';
    return new DiskStateFile(format, files.open(path, false), newest);
  }

  /** Reads a state regardless of its data id; `undefined` if the file is missing or corrupt. */
  static salvage<State>(
    files: FileAccess,
    format: StateFormat<State>,
    path: string,
  ): Pick<Slot<State>, 'dataId' | 'state'> | undefined {
    const newest = readNewest(files, format, path);
    return typeof newest === 'string' ? undefined : newest;
  }

  /**
   * Makes the current state durable. A killed process may have left its last write only in the page cache.
   * A power loss could then undo a state that this process has relied on, or tear both slots.
   */
  flush(): Promise<void> {
    return this.#handle.flush();
  }

  read(): State {
    return this.#state;
  }

  async write(state: State): Promise<void> {
    const sequence = this.#sequence + 1n;
    const bytes = encodeSlot(this.#format, { sequence, dataId: this.#dataId, state });
    const position = Number(sequence % 2n) * this.#format.slotBytes;
    await this.#handle.write(bytes, position);
    await this.#handle.flush();
    this.#sequence = sequence;
    this.#state = state;
  }

  async close(): Promise<void> {
    await this.#handle.close();
  }
}

function encodeSlot<State>(
  { encode, slotBytes }: StateFormat<State>,
  { sequence, dataId, state }: Slot<State>,
): Buffer {
  const payload = encode(state);
  assert(headerBytes + payload.length <= slotBytes, 'a state fits into its slot');
  const bytes = Buffer.alloc(headerBytes + payload.length);
  bytes.writeUInt32LE(magic, 0);
  bytes.writeBigUInt64LE(sequence, 8);
  bytes.write(dataId, 16, 'hex');
  bytes.writeUInt32LE(payload.length, 32);
  bytes.set(payload, headerBytes);
  bytes.writeUInt32LE(checksum(bytes.subarray(8)), 4);
  return bytes;
}

function decodeSlot<State>(
  { decode }: StateFormat<State>,
  slot: Uint8Array,
): Slot<State> | undefined {
  const buffer = asBuffer(slot);
  if (buffer.length < headerBytes || buffer.readUInt32LE(0) !== magic) return undefined;
  const end = headerBytes + buffer.readUInt32LE(32);
  if (end > buffer.length || checksum(buffer.subarray(8, end)) !== buffer.readUInt32LE(4)) {
    return undefined;
  }
  const decoded = decode(buffer.subarray(headerBytes, end));
  if (decoded === undefined) return undefined;
  const dataId = formatHex(buffer.subarray(16, 32));
  return { sequence: buffer.readBigUInt64LE(8), dataId, ...decoded };
}

/** The newer intact slot. */
function readNewest<State>(
  files: FileAccess,
  format: StateFormat<State>,
  path: string,
): Slot<State> | 'missing' | 'corrupt' {
  const { slotBytes } = format;
  if (!files.exists(path)) return 'missing';
  const bytes = files.read(path);
  const slots = [bytes.subarray(0, slotBytes), bytes.subarray(slotBytes)].flatMap(
    (slot) => decodeSlot(format, slot) ?? [],
  );
  const [newest] = slots.sort((left, right) => (left.sequence > right.sequence ? -1 : 1));
  // A shorter file has lost its reserved space.
  return newest === undefined || bytes.length !== 2 * slotBytes ? 'corrupt' : newest;
}

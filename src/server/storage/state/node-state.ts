import { assert } from '../../../base/assert.ts';
import { asBuffer, decodeText, encodeText, formatHex } from '../../../base/bytes.ts';
import { noTokens, TokenSet, tokenSetBytes } from '../../../model/token-set.ts';
import type { StateFormat } from './disk-state-file.ts';

/**
 * Node state that must survive a crash. It is small, changes often and must stay writable on a full
 * disk, so it lives in its own {@link StateFile} instead of the database.
 */
export interface NodeState {
  /** Upper bound on the hybrid clocks of all versions that this node has issued. */
  readonly ceiling: bigint;
  /** Tokens whose writes this node may be coordinating. */
  readonly writing: TokenSet;
  /** By node, the tokens in which it may have missed a write that has no hint. */
  readonly dirty: ReadonlyMap<string, TokenSet>;
  /** Whether the process finished all its writes before it exited. */
  readonly isClean: boolean;
  readonly provenance: Provenance;
}

/** The history of a data directory, which peers use to detect foreign, replaced or stale data. */
export interface Provenance {
  /** Random cluster id, 32 hexadecimal digits; empty until the node has joined a cluster. */
  readonly clusterId: string;
  /** The data IDs that may never return, oldest first: those that rebuilds replaced, or this data's own. */
  readonly replaced: readonly string[];
  /** Recent 64-bit history markers, oldest first. A stale copy is missing the latest ones. */
  readonly marks: readonly bigint[];
}

/** The provenance of new data. */
export const noProvenance: Provenance = { clusterId: '', replaced: [], marks: [] };

/** Limits on the lists in {@link Provenance}. */
export const replacedMax = 64;
export const marksMax = 64;

/** The state of a new node. */
export const initialNodeState: NodeState = {
  ceiling: 0n,
  writing: noTokens,
  dirty: new Map(),
  isClean: true,
  provenance: noProvenance,
};

/** Ceiling, clean flag, `writing` tokens, number of dirty targets. */
const fixedBytes = 8 + 1 + tokenSetBytes + 2;
const idBytes = 16;
const markBytes = 8;

/** Encodes a state. With 256 nodes it takes at most 27 KiB. */
export function encodeNodeState(state: NodeState): Uint8Array {
  const fixed = Buffer.alloc(fixedBytes);
  fixed.writeBigUInt64LE(state.ceiling, 0);
  fixed.writeUInt8(state.isClean ? 1 : 0, 8);
  fixed.set(state.writing.toBytes(), 9);
  const targets = [...state.dirty].filter(([, tokens]) => !tokens.isEmpty);
  fixed.writeUInt16LE(targets.length, 9 + tokenSetBytes);
  const parts = targets.flatMap(([target, tokens]) => {
    const name = encodeText(target);
    return [Uint8Array.of(name.length), name, tokens.toBytes()];
  });
  return Buffer.concat([fixed, ...parts, encodeProvenance(state.provenance)]);
}

/** Cluster id, then the replaced ids and the marks, each list prefixed with its length. */
function encodeProvenance({ clusterId, replaced, marks }: Provenance): Uint8Array {
  const ids = [clusterId.padStart(2 * idBytes, '0'), ...replaced].map((id) => {
    const bytes = Buffer.from(id, 'hex');
    assert(bytes.length === idBytes, 'an id has 32 hexadecimal digits');
    return bytes;
  });
  const [own = Buffer.alloc(idBytes), ...others] = ids;
  const markList = Buffer.alloc(marks.length * markBytes);
  for (const [index, mark] of marks.entries()) markList.writeBigUInt64LE(mark, index * markBytes);
  const counts = [Uint8Array.of(others.length), Uint8Array.of(marks.length)] as const;
  return Buffer.concat([own, counts[0], ...others, counts[1], markList]);
}

function decodeProvenance(buffer: Buffer): Provenance | undefined {
  const idsEnd = idBytes + 1 + (buffer[idBytes] ?? 0) * idBytes;
  const marksAt = idsEnd + 1;
  if (buffer.length !== marksAt + (buffer[idsEnd] ?? 0) * markBytes) return undefined;
  const replaced: string[] = [];
  for (let at = idBytes + 1; at < idsEnd; at += idBytes) {
    replaced.push(formatHex(buffer.subarray(at, at + idBytes)));
  }
  const marks: bigint[] = [];
  for (let at = marksAt; at < buffer.length; at += markBytes)
    marks.push(buffer.readBigUInt64LE(at));
  const clusterId = formatHex(buffer.subarray(0, idBytes));
  return { clusterId: /^0+$/.test(clusterId) ? '' : clusterId, replaced, marks };
}

/** Reverses {@link encodeNodeState}; `undefined` if the bytes are malformed. */
export function decodeNodeState(bytes: Uint8Array): NodeState | undefined {
  const buffer = asBuffer(bytes);
  if (buffer.length < fixedBytes) return undefined;
  const dirty = new Map<string, TokenSet>();
  let offset = fixedBytes;
  for (let left = buffer.readUInt16LE(9 + tokenSetBytes); left > 0; left--) {
    const nameEnd = offset + 1 + (buffer[offset] ?? 0);
    const end = nameEnd + tokenSetBytes;
    const target = decodeText(buffer.subarray(offset + 1, nameEnd));
    if (end > buffer.length || target === undefined) return undefined;
    dirty.set(target, TokenSet.fromBytes(buffer.subarray(nameEnd, end)));
    offset = end;
  }
  const provenance = decodeProvenance(buffer.subarray(offset));
  if (provenance === undefined) return undefined;
  return {
    ceiling: buffer.readBigUInt64LE(0),
    writing: TokenSet.fromBytes(buffer.subarray(9, 9 + tokenSetBytes)),
    dirty,
    isClean: buffer[8] === 1,
    provenance,
  };
}

/** The format of the `state` file. */
export const nodeStateFormat: StateFormat<NodeState> = {
  slotBytes: 32 * 1024,
  encode: encodeNodeState,
  decode: (bytes) => {
    const state = decodeNodeState(bytes);
    return state && { state };
  },
};

/** Adds data IDs that may never return. */
export function withReplaced(state: NodeState, ids: readonly string[]): NodeState {
  const replaced = [...state.provenance.replaced, ...ids].slice(-replacedMax);
  return { ...state, provenance: { ...state.provenance, replaced } };
}

import { decodeText, encodeText } from '../../../base/bytes.ts';

/**
 * Whose data a directory holds. It is stored with the data, so that data that came back without
 * it, or another's, is noticed before it votes: an empty disk that answers "absent" breaks what
 * the quorums promise.
 */
export interface DirectoryIdentity {
  readonly cluster: string;
  readonly node: string;
  /** The meaning of what the data holds, {@link dataFormat}. */
  readonly format: number;
  /** Random, 32 hexadecimal digits: peers know the data by it. */
  readonly dataId: string;
  /** When the data was begun, in milliseconds since 1970. */
  readonly createdMs: number;
  /** When this copy was made, in a snapshot that was not restored yet. */
  readonly snapshotMs?: number;
  /** The cluster's lineage, in a snapshot and in data restored from one. */
  readonly lineage?: string;
}

/**
 * The fifth one. In the first, which had no number, the number 7 and the text `7` were two keys. The second
 * had no conditional writes, up to the third a ring never changed, and up to the fourth there was no journal.
 * These three are opened as they are, and become the fifth: a program that knows only them would take some
 * records for damaged, look for keys where they were once, or miss what is in the journal.
 */
export const dataFormat = 5;
export const dataFormatBefore = 2;

/** The keys in the table `meta` that belong to the data directory. */
export const metaKeys = {
  identity: encodeText('identity'),
  /** The ring that says where the records belong. */
  ring: encodeText('ring'),
  /** There while the node has not yet copied its tokens from all other replicas of them. */
  rebuilding: encodeText('rebuilding'),
  /** How far that has come: a record of whoever copies, removed with the mark. */
  rebuildProgress: encodeText('rebuild-progress'),
  /** Before the name of another node: what this one knows of that node's data. */
  peerPrefix: encodeText('peer/'),
} as const;

/** The JSON member names are part of the data format. */
export function encodeIdentity(identity: DirectoryIdentity): Uint8Array {
  const stored = {
    cluster: identity.cluster,
    node: identity.node,
    format: identity.format,
    dataId: identity.dataId,
    createdMs: identity.createdMs,
    snapshotMs: identity.snapshotMs,
    lineage: identity.lineage,
  };
  return encodeText(JSON.stringify(stored));
}

/** The identity in some bytes, or `undefined` if they hold none. */
export function decodeIdentity(bytes: Uint8Array): DirectoryIdentity | undefined {
  const parsed = parseJson(decodeText(bytes) ?? '');
  const { cluster, node, format = 1, dataId, createdMs, snapshotMs, lineage } = parsed;
  if (typeof cluster !== 'string' || typeof node !== 'string') return undefined;
  if (typeof dataId !== 'string' || !/^[0-9a-f]{32}$/.test(dataId)) return undefined;
  return {
    cluster,
    node,
    format: Number(format),
    dataId,
    createdMs: Number(createdMs),
    ...(snapshotMs !== undefined && { snapshotMs: Number(snapshotMs) }),
    ...(typeof lineage === 'string' && { lineage }),
  };
}

function parseJson(text: string): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(text)) as Record<string, unknown>;
  } catch {
    return {};
  }
}

import { decodeText, encodeText } from '../base/bytes.ts';

/** The contents of a node's registration znode. */
export interface MemberRecord {
  readonly host: string;
  readonly port: number;
  readonly incarnation: bigint;
}

const version = 1;

export function encodeMember(member: MemberRecord): Uint8Array {
  const stored = {
    version,
    host: member.host,
    port: member.port,
    incarnation: member.incarnation.toString(16),
  };
  return encodeText(JSON.stringify(stored));
}

/** Returns `undefined` for a malformed registration. */
export function decodeMember(data: Uint8Array): MemberRecord | undefined {
  try {
    const read = JSON.parse(decodeText(data) ?? '') as Record<string, unknown>;
    const { host, port, incarnation } = read;
    if (typeof host !== 'string' || host === '') return undefined;
    if (typeof port !== 'number' || !(port >= 1 && port <= 65_535)) return undefined;
    if (typeof incarnation !== 'string' || !/^[0-9a-f]{1,16}$/.test(incarnation)) return undefined;
    return { host, port, incarnation: BigInt(`0x${incarnation}`) };
  } catch {
    return undefined;
  }
}

/** The contents of the status znode. */
export interface ClusterStatus {
  readonly state: 'INITIALIZING' | 'READY';
  readonly term: number;
  readonly leader: string;
}

/** The path of the status znode below the cluster's root. */
export const statusPath = '/status';
/** Holds the cluster's first ring, as `Ring.digest` formats it. */
export const ringPath = '/ring';

export function encodeStatus(status: ClusterStatus): Uint8Array {
  const stored = { state: status.state, term: status.term, leader: status.leader };
  return encodeText(JSON.stringify(stored));
}

/** Returns `undefined` for a malformed status. */
export function decodeStatus(data: Uint8Array): ClusterStatus | undefined {
  try {
    const { state, term, leader } = JSON.parse(decodeText(data) ?? '') as Record<string, unknown>;
    if (state !== 'READY' && state !== 'INITIALIZING') return undefined;
    if (typeof term !== 'number' || typeof leader !== 'string') return undefined;
    return { state, term, leader };
  } catch {
    return undefined;
  }
}

import type { Load } from './caller-main.ts';

/** Bytes promoted per call. */
export interface Promoted {
  /** The sum over three nodes. */
  readonly nodes: number;
  /** Only for calls through the typed client. */
  readonly client?: number;
}

/**
 * Most limits are about 1.5 times the count on Node.js 20, plus 1,000 bytes for background work.
 *
 * On the nodes, the counts are mostly state that outlives a write: the memtable, the change log and
 * the caches of versions and outcomes. In the client, grpc-js retains each finished list or watch.
 * The last workload leaves its watches open.
 */
export const promotedBytesMax: Record<Exclude<Load['workload'], 'get or put'>, Promoted> = {
  get: { nodes: 2_000, client: 1_000 },
  put: { nodes: 3_000, client: 1_000 },
  delete: { nodes: 3_500, client: 1_500 },
  'large put': { nodes: 3_000, client: 1_500 },
  'large get': { nodes: 2_000, client: 3_500 },
  'JSON put': { nodes: 2_000, client: 1_000 },
  'JSON get': { nodes: 1_500, client: 1_000 },
  'conditional put': { nodes: 4_500, client: 2_000 },
  update: { nodes: 4_500, client: 2_500 },
  increment: { nodes: 5_000, client: 1_500 },
  expire: { nodes: 5_000, client: 1_500 },
  'getMany of 10': { nodes: 3_500, client: 1_500 },
  'putMany of 10': { nodes: 17_000, client: 3_000 },
  'short list': { nodes: 7_500, client: 22_000 },
  'long list': { nodes: 15_000, client: 28_000 },
  'session creation': { nodes: 2_500, client: 2_000 },
  'session save': { nodes: 4_000, client: 2_500 },
  'session touch': { nodes: 4_000, client: 2_000 },
  lock: { nodes: 6_500, client: 4_500 },
  'contended lock': { nodes: 9_000, client: 6_000 },
  'gRPC get': { nodes: 2_000 },
  'gRPC put': { nodes: 3_000 },
  'gRPC delete': { nodes: 3_500 },
  'gRPC large put': { nodes: 11_000 },
  'gRPC large get': { nodes: 2_000 },
  'gRPC JSON put': { nodes: 2_000 },
  'gRPC JSON get': { nodes: 1_500 },
  'gRPC increment': { nodes: 5_000 },
  'gRPC expire': { nodes: 5_000 },
  'gRPC short list': { nodes: 7_500 },
  'gRPC long list': { nodes: 15_000 },
  'gRPC entry scan': { nodes: 11_000 },
  'gRPC lock': { nodes: 9_000 },
  'gRPC contended lock': { nodes: 20_000 },
  'gRPC renewal': { nodes: 5_500 },
  'HTTP/1.1 get': { nodes: 2_000 },
  'HTTP/1.1 put': { nodes: 3_000 },
  'HTTP/1.1 delete': { nodes: 3_500 },
  'HTTP/1.1 large put': { nodes: 3_000 },
  'HTTP/1.1 large get': { nodes: 2_000 },
  'HTTP/1.1 JSON put': { nodes: 2_000 },
  'HTTP/1.1 conditional put': { nodes: 4_500 },
  'HTTP/1.1 expire': { nodes: 5_000 },
  'HTTP/1.1 increment': { nodes: 5_000 },
  'HTTP/1.1 short list': { nodes: 7_500 },
  'HTTP/1.1 long list': { nodes: 15_000 },
  'HTTP/1.1 watch opening': { nodes: 13_000 },
  'HTTP/2 get': { nodes: 2_000 },
  'HTTP/2 put': { nodes: 3_000 },
  'HTTP/2 delete': { nodes: 3_500 },
  'HTTP/2 large put': { nodes: 8_500 },
  'HTTP/2 large get': { nodes: 2_000 },
  'HTTP/2 JSON put': { nodes: 2_000 },
  'HTTP/2 conditional put': { nodes: 4_500 },
  'HTTP/2 expire': { nodes: 5_000 },
  'HTTP/2 increment': { nodes: 5_000 },
  'HTTP/2 short list': { nodes: 7_500 },
  'HTTP/2 long list': { nodes: 15_000 },
  'HTTP/2 watch opening': { nodes: 11_000 },
  'watch opening': { nodes: 26_000, client: 25_000 },
  'watch event': { nodes: 6_500, client: 1_500 },
};

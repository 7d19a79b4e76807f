/** Checks that two nodes which confirm each other's wrong clock do not stop the healthy majority. */
import type { ConditionalChange } from '../../../src/model/request.ts';
import { clockAtMs } from '../../../src/model/version.ts';
import { entryToWire } from '../../../src/wire/codecs/entry-proto.ts';
import { textValue } from '../../support/simulated-cluster.ts';
import { rethrowUnlessFailedRequest } from './backups.ts';
import { keyOnToken } from './key-on-token.ts';
import type { OperatedCluster } from './operated-cluster.ts';

interface FastClocks {
  readonly pair: readonly string[];
  readonly aheadMs: number;
  /** Whether the pair restarts after its writes, which extends its Paxos promises to every key. */
  readonly restarts: boolean;
}

const value = textValue('probe');
const quorum = { level: 'QUORUM', timeoutMs: 5_000, isExplained: false } as const;
const create: ConditionalChange = { kind: 'write', condition: { kind: 'absent' }, value };

/**
 * Stops all nodes, lets the pair start first and accept writes, and starts the others with correct clocks.
 *
 * @returns the failed writes of other keys, most of whose replicas have correct clocks.
 */
export async function fastClockProblems(
  cluster: OperatedCluster,
  { pair, aheadMs, restarts }: FastClocks,
): Promise<string[]> {
  const { names, ring, time } = cluster;
  const healthy = names.filter((node) => !pair.includes(node));
  const start = async (nodes: readonly string[], skewMs: number) => {
    for (const node of nodes) cluster.kill(node);
    await time.settle(Promise.all(nodes.map((node) => cluster.boot(node, skewMs))));
    await time.advance(4_000);
  };
  for (const node of healthy) cluster.kill(node);
  await start(pair, aheadMs);
  const { coordinator } = cluster.engine(cluster.random.pick(pair)).parts;
  const early = ring
    .heldRanges()
    .flatMap(({ first }) => [
      coordinator.write({ ...quorum, key: keyOnToken(ring, first, 'weak'), value, level: 'ONE' }),
      coordinator.writeIf({ ...quorum, key: keyOnToken(ring, first, 'early'), change: create }),
    ]);
  await time.settle(Promise.all(early.map((write) => write.catch(rethrowUnlessFailedRequest))));
  if (restarts) await start(pair, aheadMs);
  await start(healthy, 0);
  const hasMajority = (replicas: readonly string[]) =>
    replicas.filter((node) => healthy.includes(node)).length > replicas.length / 2;
  const checks = ring
    .heldRanges()
    .filter(({ preferenceList }) => hasMajority(preferenceList))
    .flatMap(({ first }) => healthy.map((node) => failedWrites(cluster, node, first)));
  return (await time.settle(Promise.all(checks))).flat();
}

async function failedWrites(
  cluster: OperatedCluster,
  node: string,
  token: number,
): Promise<string[]> {
  const { ring } = cluster;
  const { coordinator } = cluster.engine(node).parts;
  const keyOf = (name: string) => keyOnToken(ring, token, name);
  const importKey = (key: Uint8Array, asNew: boolean, overwrite = false) => {
    const version = { clock: clockAtMs(cluster.host(node).realtimeMs()), node: 'staging0' };
    const entries = [entryToWire({ key, record: { version, value } }, ring)];
    return cluster.ask(node, (handlers) =>
      handlers.importEntries({ entries, asNew, overwrite, dryRun: false }, quorum),
    );
  };
  const writes: Record<string, (key: Uint8Array) => Promise<unknown>> = {
    'contended create': () =>
      coordinator.writeIf({ ...quorum, key: keyOf('shared'), change: create }),
    create: (key) => coordinator.writeIf({ ...quorum, key, change: create }),
    put: (key) => coordinator.write({ ...quorum, key, value }),
    'put with a TTL': (key) => coordinator.write({ ...quorum, key, value, ttlMs: 60_000 }),
    delete: (key) => coordinator.write({ ...quorum, key, value: undefined }),
    import: (key) => importKey(key, false),
    'import as new': (key) => importKey(key, true),
    'overwriting import': (key) => importKey(key, true, true),
  };
  const failures: string[] = [];
  for (const [name, write] of Object.entries(writes)) {
    await write(keyOf(node + name)).catch((error: unknown) => {
      failures.push(`${name} through ${node}: ${error}`);
    });
  }
  return failures;
}

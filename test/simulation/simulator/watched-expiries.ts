import { encodeText, formatHex } from '../../../src/base/bytes.ts';
import { rangeOfPrefix } from '../../../src/model/key-range.ts';
import { type SimulatedCluster, textValue } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { WatchingClient } from '../../support/workloads/watching-client.ts';
import { rethrowUnlessFailedRequest } from './backups.ts';
import type { Profile } from './profile.ts';

const prefix = 'expiring:';
const stepsMs = [-3_600_000, -8_000, 800, 8_000, 20_000, 60_000, 3_600_000];
const ttlMsMax = 2_500;
const convergeMsMax = 30_000;

/**
 * In a third of the seeds with watchers, steps one node's clock while watched keys expire. Every
 * watcher must drop those keys, whether or not the clock is corrected. Call it last: it leaves the
 * clock wrong, and advances time.
 *
 * @returns any violations.
 */
export async function probeWatchedExpiries(
  cluster: SimulatedCluster,
  seed: number,
  profile: Profile,
): Promise<readonly string[]> {
  const { time, ring } = cluster;
  const random = new SeededRandom(seed * 2 + 57);
  // Two nodes cannot tell whose clock is wrong.
  if (profile.watchers === 0 || ring.nodes.length < 3 || random.below(3) > 0) return [];
  const stepped = random.pick(ring.nodes);
  const healthy = ring.nodes.filter((node) => node !== stepped);
  const clients = [0, 0.5].map((moves) => {
    const range = rangeOfPrefix(encodeText(prefix));
    const client = new WatchingClient(cluster, random, { range, moves });
    client.next = stepped;
    void client.run();
    return client;
  });
  const expiring = ['a', 'b', 'c'].map((name) => encodeText(prefix + name));
  const put = (key: Uint8Array, ttl: { readonly ttlMs?: number } = {}) => {
    const { coordinator } = cluster.engine(random.pick(healthy)).parts;
    const request = { key, level: 'QUORUM', timeoutMs: 2_000, isExplained: false } as const;
    // A slow network may fail the write, which does not affect the check.
    coordinator
      .write({ ...request, ...ttl, value: textValue('x') })
      .catch(rethrowUnlessFailedRequest);
  };

  for (const key of expiring) put(key, { ttlMs: 1 + random.below(ttlMsMax) });
  await time.advance(200 + random.below(800));
  const stepMs = random.pick(stepsMs);
  cluster.host(stepped).skewMs = stepMs;
  // This event carries a position that the node computes after the step.
  put(encodeText(`${prefix}permanent`));
  await time.advance(ttlMsMax);
  if (random.below(5) === 0) cluster.host(stepped).skewMs = 0;

  const isStale = ({ seen }: WatchingClient) =>
    expiring.some((key) => seen.get(formatHex(key))?.text !== undefined);
  const problems: string[] = [];
  try {
    await time.until(() => !clients.some(isStale), convergeMsMax, 100);
  } catch {
    problems.push(
      `a watcher keeps an expired key after the clock of ${stepped} stepped ${stepMs} ms`,
    );
  }
  for (const client of clients) client.stop();
  return [...problems, ...clients.flatMap((client) => client.problems)];
}

import { QuorateError } from '../../base/quorate-error.ts';
import { NodeClient } from '../../client/transport/node-client.ts';
import type { SampleQuery, TrafficReport } from '../../model/traffic.ts';

/**
 * Yields the reports of a sample that `first` gathers. If that node is too old to gather, the first
 * reachable and upgraded node of `otherAddresses` does.
 *
 * @throws QuorateError
 */
export async function* sampleCluster(
  first: NodeClient,
  otherAddresses: readonly string[],
  query: SampleQuery & { readonly timeout: number },
  signal: AbortSignal,
): AsyncIterable<TrafficReport> {
  const others = otherAddresses.map((address) => new NodeClient(address, first.credentials));
  try {
    for (const client of [first, ...others]) {
      const isReachable = await client.connect(query.timeout).then(
        () => true,
        () => client === first,
      );
      try {
        if (isReachable) return yield* client.within(query.timeout).sampleTraffic(query, signal);
      } catch (error: unknown) {
        if (QuorateError.from(error).code !== 'UNIMPLEMENTED') throw error;
      }
    }
  } finally {
    for (const client of others) client.close();
  }
  const message = `${first.target} runs Quorate 0.3.0 or earlier, which cannot sample traffic: name an upgraded node with -s`;
  throw new QuorateError('UNIMPLEMENTED', { mayHaveApplied: false }, message);
}

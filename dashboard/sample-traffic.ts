/** Samples the cluster's traffic with the SampleTraffic RPC. */
import { encodeText } from '../src/base/bytes.ts';
import {
  type MissingReason,
  perList,
  type TrafficList,
  type TrafficReport,
} from '../src/model/traffic.ts';
import { bytesOf, callStream, messagesOf } from './call-stream.ts';
import { withoutDetails } from './outcome-label.ts';

/** A `SampleTrafficResponse` in protobuf's JSON mapping, which omits zeros and empty lists. */
interface SampleMessage extends Readonly<Record<TrafficList, readonly CountMessage[]>> {
  readonly elapsed: string;
  readonly reads: string;
  readonly writes: string;
  readonly nodes: readonly string[];
  readonly missing: readonly { readonly node: string; readonly reason: string }[];
}

type CountMessage = Partial<Record<'text' | 'raw' | 'reads' | 'writes' | 'uncountedMax', string>>;

/**
 * Passes on each report of one sample. Rejects if the connection breaks or the signal is aborted.
 *
 * @returns an explanation if the node failed the call.
 */
export async function sampleTraffic(
  seconds: number,
  signal: AbortSignal,
  onReport: (report: TrafficReport) => void,
): Promise<string | undefined> {
  const request = { duration: `${seconds}s` };
  const response = await callStream('TrafficService/SampleTraffic', request, signal);
  for await (const [{ error, ...message }] of messagesOf<SampleMessage>(response)) {
    if (error?.code === 'permission_denied') return 'Sampling needs the admin role.';
    if (error !== undefined)
      return `Sampling failed: ${withoutDetails(error.message ?? `HTTP ${response.status}`)}`;
    onReport(reportOf(message));
  }
  return undefined;
}

function reportOf(message: Partial<SampleMessage>): TrafficReport {
  const { elapsed = '0s', reads = 0, writes = 0, nodes = [], missing = [] } = message;
  return {
    elapsedMs: Number.parseFloat(elapsed) * 1_000,
    reads: Number(reads),
    writes: Number(writes),
    ...perList((list) =>
      (message[list] ?? []).map((count) => ({
        name: count.raw === undefined ? encodeText(count.text ?? '') : bytesOf(count.raw),
        reads: Number(count.reads ?? 0),
        writes: Number(count.writes ?? 0),
        uncountedMax: Number(count.uncountedMax ?? 0),
      })),
    ),
    nodes,
    missing: missing.map(({ node, reason }) => ({
      node,
      reason: reason.replace('REASON_', '').toLowerCase() as MissingReason,
    })),
  };
}

/** The codecs of TrafficService. */
import {
  MissingNode_Reason,
  SampleTrafficRequest,
  SampleTrafficResponse,
} from '../../../generated/quorate/v1/traffic.ts';
import { asBuffer, decodeText } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { formatDuration } from '../../model/duration.ts';
import {
  perList,
  type SampleQuery,
  sampleLimits,
  type TrafficCount,
  type TrafficReport,
} from '../../model/traffic.ts';
import { enumWords } from '../enum-words.ts';
import { requestShapes } from '../protobuf/message-shapes.ts';
import { decodeStrictly } from '../protobuf/protobuf.ts';
import { durationToMs, durationToWire } from '../version-proto.ts';

type Counts<Integer> = Readonly<Record<Exclude<keyof TrafficCount, 'name'>, Integer>>;

const reasons = enumWords(MissingNode_Reason);

/** @throws QuorateError INVALID_ARGUMENT naming the field. */
export function decodeSampleQuery(bytes: Buffer): SampleQuery {
  const { durationMsMin, durationMsDefault, durationMsMax, rowsDefault, rowsMax } = sampleLimits;
  const { duration, limit } = decodeStrictly(
    SampleTrafficRequest.decode,
    bytes,
    requestShapes.sampleTraffic,
  );
  const durationMs = durationToMs(duration) ?? durationMsDefault;
  if (durationMs < durationMsMin || durationMs > durationMsMax) {
    const bounds = `${formatDuration(durationMsMin)} to ${formatDuration(durationMsMax)}`;
    throw QuorateError.invalid('duration', `duration is ${durationMs} ms: it must be ${bounds}`);
  }
  if (limit > rowsMax)
    throw QuorateError.invalid('limit', `limit is ${limit}: it must be at most ${rowsMax}`);
  return { durationMs, limit: limit || rowsDefault };
}

export function encodeTrafficReport(report: TrafficReport): Buffer {
  const lists = perList((list) =>
    report[list].map((count) => {
      const text = decodeText(count.name);
      const name =
        text === undefined
          ? ({ $case: 'raw', value: asBuffer(count.name) } as const)
          : ({ $case: 'text', value: text } as const);
      return { name, ...countsToWire(count) };
    }),
  );
  const response = SampleTrafficResponse.encode({
    elapsed: durationToWire(report.elapsedMs),
    reads: BigInt(report.reads),
    writes: BigInt(report.writes),
    ...lists,
    nodes: [...report.nodes],
    missing: report.missing.map(({ node, reason }) => ({ node, reason: reasons.values[reason] })),
  });
  return asBuffer(response.finish());
}

export function trafficReportFromWire(response: SampleTrafficResponse): TrafficReport {
  return {
    elapsedMs: durationToMs(response.elapsed) ?? 0,
    reads: Number(response.reads),
    writes: Number(response.writes),
    ...perList((list) =>
      response[list].map((count) => ({
        name: Buffer.from(count.name?.value ?? ''),
        ...countsFromWire(count),
      })),
    ),
    nodes: response.nodes,
    missing: response.missing.map(({ node, reason }) => ({
      node,
      reason: reasons.words[reason] ?? 'unreachable',
    })),
  };
}

export function countsToWire({ reads, writes, uncountedMax }: Counts<number>): Counts<bigint> {
  return { reads: BigInt(reads), writes: BigInt(writes), uncountedMax: BigInt(uncountedMax) };
}

export function countsFromWire({ reads, writes, uncountedMax }: Counts<bigint>): Counts<number> {
  return { reads: Number(reads), writes: Number(writes), uncountedMax: Number(uncountedMax) };
}

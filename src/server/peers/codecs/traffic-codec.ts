/** The codec for TrafficSample of peer.proto. */

import type { BinaryWriter } from '@bufbuild/protobuf/wire';
import { TrafficSample } from '../../../../generated/quorate/internal/v1/peer.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { perList } from '../../../model/traffic.ts';
import { countsFromWire, countsToWire } from '../../../wire/codecs/traffic-proto.ts';
import type { SampleReply } from '../../protocol/traffic-messages.ts';
import { check, type PeerReader } from './peer-record-codec.ts';

export function writeSample(writer: BinaryWriter, reply: SampleReply): void {
  const lists = perList((list) => ({
    counts: reply[list].counts.map((each) => ({
      name: asBuffer(each.name),
      ...countsToWire(each),
    })),
    unlistedMax: BigInt(reply[list].unlistedMax),
  }));
  const totals = { reads: BigInt(reply.reads), writes: BigInt(reply.writes) };
  TrafficSample.encode({ sampledMs: reply.sampledMs, ...totals, ...lists }, writer.fork()).join();
}

export function readSample(reader: PeerReader): SampleReply {
  const sample = TrafficSample.decode(reader, reader.uint32());
  const lists = perList((list) => {
    const summary = sample[list];
    check(summary !== undefined, `a traffic sample without ${list}`);
    return {
      // Reports retain the names, which must not keep the whole frame alive.
      counts: summary.counts.map((each) => ({
        name: Buffer.from(each.name),
        ...countsFromWire(each),
      })),
      unlistedMax: Number(summary.unlistedMax),
    };
  });
  const totals = { reads: Number(sample.reads), writes: Number(sample.writes) };
  return { outcome: 'sample', sampledMs: sample.sampledMs, ...totals, ...lists };
}

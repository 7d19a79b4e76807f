/** Codecs for the peer protocol's ring change fields. Rings are sent in their text format. */

import type { BinaryWriter } from '@bufbuild/protobuf/wire';
import { RingVote as WireVote } from '../../../../generated/quorate/internal/v1/peer.ts';
import type { Ring } from '../../../model/ring.ts';
import type { ReplicaReply } from '../../protocol/replica-messages.ts';
import type { RingVote } from '../../protocol/topology-messages.ts';
import { formatRing, parseRing } from '../../ring/ring-text.ts';
import { replyTags } from './field-tags.ts';
import { check, type PeerReader } from './peer-record-codec.ts';

export function writeRingVote(writer: BinaryWriter, { ballot, ring }: RingVote): void {
  const { clock, node } = ballot;
  const text = ring === undefined ? '' : formatRing(ring);
  const vote: WireVote = { ballot: { clock, node, number: 0n }, ring: text };
  WireVote.encode(vote, writer.fork()).join();
}

/** Writes a reply with GC thresholds, bootstrapped tokens or a ring promise. */
export function writeTokensReply(writer: BinaryWriter, reply: ReplicaReply): void {
  if (reply.outcome === 'thresholds') writer.uint32(replyTags.thresholds).bytes(reply.thresholds);
  if (reply.outcome === 'bootstrapped') writer.uint32(replyTags.tokens).bytes(reply.tokens);
  if (reply.outcome !== 'ring-promised' || reply.accepted === undefined) return;
  writeRingVote(writer.uint32(replyTags.ringVote), reply.accepted);
}

export function readRingVote(reader: PeerReader): RingVote {
  return ringVoteFromWire(WireVote.decode(reader, reader.uint32()));
}

export function ringVoteFromWire(vote: WireVote | undefined): RingVote {
  check(vote?.ballot !== undefined, 'a vote without a ballot');
  const { ballot, ring } = vote;
  const { clock, node } = ballot;
  return { ballot: { clock, node }, ring: ring === '' ? undefined : ringFromText(ring) };
}

/** @throws QuorateError INVALID_ARGUMENT for a malformed ring. */
export function ringFromText(text: string): Ring {
  const ring = parseRing(text);
  check(ring !== undefined, 'a malformed ring');
  return ring;
}

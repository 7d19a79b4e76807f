/** Codecs for Watched and Changes of peer.proto, the fields of a watch poll and its reply. */

import type { BinaryWriter } from '@bufbuild/protobuf/wire';
import {
  Changes,
  Watched,
  type ChangePosition as WirePosition,
} from '../../../../generated/quorate/internal/v1/peer.ts';
import type { ChangePosition, ChangesReply, WatchPoll } from '../../protocol/watch-messages.ts';
import { check, checkBounds, noBytes, type PeerReader } from './peer-record-codec.ts';

/** The fields of a watch poll, apart from its operation and start key. */
type WatchedParts = Omit<WatchPoll, 'operation' | 'key'>;

/** The fields of a poll reply, apart from the changed keys. */
export type ChangesParts = Omit<ChangesReply, 'outcome' | 'changes'>;

export function writeWatched(writer: BinaryWriter, { end, since, isLongPoll }: WatchedParts): void {
  const watched = {
    end: Buffer.from(end ?? noBytes),
    since: since && positionToWire(since),
    isPatient: isLongPoll,
  };
  Watched.encode(watched, writer.fork()).join();
}

export function watchedFromWire({ end, since, isPatient: isLongPoll }: Watched): WatchedParts {
  checkBounds(end);
  return {
    end: end.length === 0 ? undefined : end,
    since: since && positionFromWire(since),
    isLongPoll,
  };
}

export function writeChanges(
  writer: BinaryWriter,
  { position, isComplete, hasMore }: ChangesParts,
): void {
  const changes = { position: positionToWire(position), isIncomplete: !isComplete, hasMore };
  Changes.encode(changes, writer.fork()).join();
}

export function readChanges(reader: PeerReader): ChangesParts {
  const { position, isIncomplete, hasMore } = Changes.decode(reader, reader.uint32());
  check(position !== undefined, 'changes without a position');
  return { position: positionFromWire(position), isComplete: !isIncomplete, hasMore };
}

function positionToWire({ runId, number }: ChangePosition): WirePosition {
  return { memory: runId, number: BigInt(number) };
}

function positionFromWire({ memory, number }: WirePosition): ChangePosition {
  check(number <= Number.MAX_SAFE_INTEGER, 'a position that is out of range');
  return { runId: memory, number: Number(number) };
}

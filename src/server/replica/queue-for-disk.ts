import { queuedWriteOverheadBytes } from '../../base/limits.ts';
import { reached } from '../../base/rare-paths.ts';
import { TokenSet } from '../../model/token-set.ts';
import { requestBytes } from '../protocol/message-bytes.ts';
import { type ReplicaReply, type ReplicaRequest, refused } from '../protocol/replica-messages.ts';
import type { ReplicaContext } from './replica-context.ts';
import type { WaitingKeys } from './waiting-keys.ts';

/** Receives the reply to the request at an index of its batch. */
export type Respond = (index: number, reply: ReplicaReply) => void;

/**
 * Handles a batch, the requests that arrived together, while the replica's disk queue is full. Requests that
 * {@link mustWait} join the queue, and the others run at once. The replica does not examine a waiting request,
 * so the wait is as safe as a network delay.
 *
 * A record is a versioned value or tombstone. A conditional write uses Paxos: a prepare reserves a ballot, an
 * accept asks the replica to persist a proposed record and vote for it, and a commit stores that record.
 *
 * An accept is refused at once if a record of its key with the same or a newer version is waiting. The replica
 * would refuse it anyway after storing that record. If the other replicas' votes are split, the coordinator
 * needs this vote, and would otherwise time out on one slow disk although a majority is healthy.
 *
 * The waiting requests of a batch start or are dropped together: they share the buffer of one peer message,
 * so dropping only some would free no memory. See docs/adr/0032-disk-backpressure.md.
 */
export function queueForDisk(
  context: ReplicaContext,
  waiting: WaitingKeys,
  batch: { readonly requests: readonly ReplicaRequest[]; readonly deadlineMs: number },
  respond: Respond,
  handle: (requests: readonly ReplicaRequest[], respond: Respond) => void,
): void {
  const { dirty, node, ring } = context;
  const partOf = (request: ReplicaRequest) => {
    if (!mustWait(context, waiting, request)) return 'others';
    const isSuperseded =
      request.operation === 'accept' && waiting.hasRecord(request.key, request.proposal.version);
    return isSuperseded ? 'superseded' : 'writes';
  };
  const parts = batch.requests.map(partOf);
  const partNamed = (name: (typeof parts)[number]) =>
    select(batch.requests, (index) => parts[index] === name, respond);
  const writes = partNamed('writes');
  const superseded = partNamed('superseded');
  const others = partNamed('others');
  const drop = () => {
    const { partitioner } = ring.current;
    const tokens = writes.requests.flatMap(storedKeys).map((key) => partitioner.tokenOf(key));
    // Schedules anti-entropy. If no coordinator keeps a hint, the replica would otherwise stay stale.
    void dirty.mark(node, TokenSet.of(tokens));
    for (const index of writes.requests.keys()) writes.respond(index, refused('not-now'));
  };
  if (writes.requests.length > 0) {
    const bytes = [...writes.requests, ...superseded.requests].reduce(
      (sum, request) => sum + queuedWriteOverheadBytes + requestBytes(request),
      0,
    );
    const start = () => handle(writes.requests, writes.respond);
    waiting.wait(writes.requests, { bytes, deadlineMs: batch.deadlineMs, start, drop });
  }
  for (const index of superseded.requests.keys()) {
    reached('limit: waiting record supersedes an accept');
    superseded.respond(index, refused('superseded'));
  }
  handle(others.requests, others.respond);
}

/** A part of a batch, with a `respond` that translates its indexes. */
function select(
  all: readonly ReplicaRequest[],
  isSelected: (index: number) => boolean,
  respond: Respond,
): { readonly requests: readonly ReplicaRequest[]; readonly respond: Respond } {
  const indexes: number[] = [];
  const requests = all.filter((_request, index) => isSelected(index) && indexes.push(index));
  return { requests, respond: (position, reply) => respond(indexes[position] ?? 0, reply) };
}

/**
 * Whether a request joins the queue. Prepares and commits bring no new record and normally bypass it, because
 * a conditional write that waited in every phase would time out during a burst of puts. They do wait if the
 * disk is overloaded (the queue keeps dropping writes), or their messages would pile up in memory.
 */
function mustWait(
  { diskQueue, storage }: ReplicaContext,
  waiting: WaitingKeys,
  request: ReplicaRequest,
): boolean {
  const { proposals } = storage;
  switch (request.operation) {
    case 'store':
    case 'accept-batch':
    case 'replicate-batch':
      return true;
    case 'prepare':
      // A retry's prepare has a higher ballot. If it overtook the key's waiting accept, the replica would
      // reject that accept, and likewise each later one, so the write would never complete.
      return diskQueue.isOverloaded || waiting.hasAccept(request.key);
    case 'intend':
      return request.intent !== undefined && diskQueue.isOverloaded;
    case 'prepare-batch':
      return diskQueue.isOverloaded;
    case 'accept': {
      // A decisive accept says that this vote completes a majority, so it doubles as the commit. If the
      // replica has already accepted the proposal, queueing it would make the write wait twice.
      const isRepeated =
        request.isDecisive && proposals.hasAccepted(request.key, request.proposal.version);
      return diskQueue.isOverloaded || !isRepeated;
    }
    case 'replicate':
      // Carries an existing record, and is a commit if the replica has accepted that version. It bypasses the
      // queue only once the proposal is durable: on a hung disk, each get could otherwise add a copy to memory.
      return (
        diskQueue.isOverloaded ||
        proposals.hasAccepted(request.key, request.record.version) !== true
      );
    default:
      return false;
  }
}

function storedKeys(request: ReplicaRequest): readonly Uint8Array[] {
  if (request.operation === 'replicate-batch') return request.records.map(({ key }) => key);
  return 'record' in request ? [request.key] : [];
}

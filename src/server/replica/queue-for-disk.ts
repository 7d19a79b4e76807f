import { queuedWriteOverheadBytes } from '../../base/limits.ts';
import { reached } from '../../base/rare-paths.ts';
import { TokenSet } from '../../model/token-set.ts';
import { type ReplicaReply, type ReplicaRequest, refused } from '../protocol/replica-messages.ts';
import { requestBytes } from '../protocol/request-bytes.ts';
import type { ReplicaContext } from './replica-context.ts';
import type { WaitingKeys } from './waiting-keys.ts';

/** Receives the reply to the request at an index of its batch. */
export type Respond = (index: number, reply: ReplicaReply) => void;

/**
 * Handles a batch while the disk queue is full. Requests that write wait there, and the others run at once.
 * To the protocols, the wait is a network delay, because the replica has not examined those requests yet.
 *
 * An accept whose proposal a waiting record has passed is refused at once. Its coordinator may need that vote to
 * learn the proposal's fate, and must not wait for one slow disk.
 *
 * The writes of a batch start or are refused together, since any one of them retains their peer frame.
 * A refused record marks its token dirty, so that repair copies it even if no coordinator keeps hints.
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
    const isPassed =
      request.operation === 'accept' && waiting.hasRecord(request.key, request.proposal.version);
    return isPassed ? 'passed' : 'writes';
  };
  const parts = batch.requests.map(partOf);
  const partNamed = (name: (typeof parts)[number]) =>
    select(batch.requests, (index) => parts[index] === name, respond);
  const [writes, passed, others] = [partNamed('writes'), partNamed('passed'), partNamed('others')];
  const drop = () => {
    const { partitioner } = ring.current;
    const tokens = writes.requests.flatMap(storedKeys).map((key) => partitioner.tokenOf(key));
    void dirty.mark(node, TokenSet.of(tokens));
    for (const index of writes.requests.keys()) writes.respond(index, refused('not-now'));
  };
  if (writes.requests.length > 0) {
    const bytes = [...writes.requests, ...passed.requests].reduce(
      (sum, request) => sum + queuedWriteOverheadBytes + requestBytes(request),
      0,
    );
    const start = () => handle(writes.requests, writes.respond);
    waiting.wait(writes.requests, { bytes, deadlineMs: batch.deadlineMs, start, drop });
  }
  for (const index of passed.requests.keys()) {
    reached('limit: waiting record supersedes an accept');
    passed.respond(index, refused('superseded'));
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
 * A conditional write waits only once, to be accepted: its other phases bring no new record. They wait too
 * on an overloaded disk, where they could retain their frames for many seconds.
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
      // If it overtook the key's accept, each retry would preempt that accept before its turn.
      return diskQueue.isOverloaded || waiting.hasAccept(request.key);
    case 'prepare-batch':
      return diskQueue.isOverloaded;
    case 'accept': {
      // A decisive request may repeat a plain one, and then shares its flush.
      const isRepeated =
        request.isDecisive && proposals.hasAccepted(request.key, request.proposal.version);
      return diskQueue.isOverloaded || !isRepeated;
    }
    case 'replicate':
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

import { reached } from '../../base/rare-paths.ts';
import { compareVersions, unmatchedVersion } from '../../model/version.ts';
import { BackgroundTask } from '../process/background-task.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { LateLease, ReplicaDirectory } from '../protocol/ports.ts';

/** Dependencies of {@link LeaseRepair}. */
export interface LeaseRepairContext extends NodeContext {
  readonly leases: { onLate(listener: (lease: LateLease) => void): void };
  readonly replicas: ReplicaDirectory;
}

const pollMs = 200;
const retryMsMax = 30_000;
const timeoutMs = 1_000;
const batchSize = 512;

/**
 * Ends lease timers that started late: after a crash or an upgrade, or because the record came from
 * repair or a ring change. Once such a lease has expired by the wall clock, this node asks the other
 * replicas, since one ended timer proves that the lease is free.
 */
export class LeaseRepair {
  readonly #context: LeaseRepairContext;
  readonly #task: BackgroundTask;
  /** The monotonic time at which to ask about each lease. */
  readonly #askAtMs = new Map<LateLease, number>();

  constructor(context: LeaseRepairContext) {
    this.#context = context;
    this.#task = new BackgroundTask(context, {
      name: 'lease repair',
      step: () => this.#step(),
      delayMs: () => (this.#askAtMs.size === 0 ? undefined : pollMs),
    });
  }

  start(): void {
    this.#context.leases.onLate((lease) => {
      this.#askAtMs.set(lease, lease.expiresAtMs);
      // Ask at once, because a ring change may be about to remove the replicas whose timers have ended.
      this.#task.start(1);
    });
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  async #step(): Promise<void> {
    const nowMs = this.#context.clock.monotonicMs();
    const due: LateLease[] = [];
    for (const [lease, askAtMs] of this.#askAtMs) {
      if (!lease.isRunning()) this.#askAtMs.delete(lease);
      else if (askAtMs <= nowMs && due.push(lease) === batchSize) break;
    }
    await Promise.all(due.map((lease) => this.#askPeers(lease, nowMs)));
  }

  async #askPeers(lease: LateLease, nowMs: number): Promise<void> {
    const { node, replicas, ring } = this.#context;
    const { key, version, expiresAtMs } = lease;
    // Back off, and move to the end so that a full batch does not starve other leases.
    this.#askAtMs.delete(lease);
    this.#askAtMs.set(lease, nowMs + Math.min(retryMsMax, (nowMs - expiresAtMs) / 4));
    // A prepare whose condition fails promises nothing, but reports the timer.
    const request = {
      operation: 'prepare',
      key,
      ballot: { clock: 1n, node },
      condition: { kind: 'version', version: unmatchedVersion },
      judgedAtMs: undefined,
      attempt: undefined,
      isValueWanted: false,
    } as const;
    const ask = async (peer: string): Promise<void> => {
      const reply = await askReplica(this.#context, peer, request, 'linger', timeoutMs);
      if (reply.outcome !== 'prepared' || reply.isLeaseRunning) return;
      if (compareVersions(reply.version, version) !== 0) return;
      reached('lease: peer ends a late timer');
      lease.end();
    };
    const peers = ring.current.preferenceList(ring.current.partitioner.tokenOf(key));
    await Promise.all(peers.filter((peer) => peer !== node && replicas.servesReads(peer)).map(ask));
  }
}

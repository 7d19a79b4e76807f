import type { RepairMode } from '../../../../src/model/repair-mode.ts';
import type { Version } from '../../../../src/model/version.ts';
import type { VersionedValue } from '../../../../src/model/versioned-value.ts';
import { readClock } from '../../../../src/runtime/clock.ts';
import { Coordinator } from '../../../../src/server/coordinator/coordinator.ts';
import { ReadRepair } from '../../../../src/server/coordinator/read-repair/read-repair.ts';
import { ClockMonitor } from '../../../../src/server/protocol/clock-monitor.ts';
import { HybridClock } from '../../../../src/server/protocol/hybrid-clock.ts';
import type { HintSink, ReplicaDirectory } from '../../../../src/server/protocol/ports.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../../src/server/protocol/replica-messages.ts';
import { neverFailing } from '../../../support/cluster/never-failing.ts';
import { contextOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

/** A request that waits for the test to answer it. */
export interface Asked {
  readonly node: string;
  readonly request: ReplicaRequest;
  readonly reply: (reply: ReplicaReply) => void;
}

/** A coordinator on node a, with replicas a, b and c scripted by the test. */
export class ScriptedReplicas {
  readonly time = new SimulatedTime();
  readonly host = new SimulatedHost(this.time);
  readonly clockMonitor: ClockMonitor;
  readonly coordinator: Coordinator;
  readonly readable = new Set(['a', 'b', 'c']);
  readonly writable = new Set(['a', 'b', 'c']);
  /** Whether the write guard completes synchronously; otherwise the test completes it. */
  isCovering = true;
  readonly uncovered: ((isCovered: boolean) => void)[] = [];
  readonly full = new Set<string>();
  readonly hints: [string, VersionedValue][] = [];
  readonly marked: string[] = [];
  /** If set, answers the reads of the local replica synchronously, as a real node does. */
  localRead: ReplicaReply | undefined;
  readonly #asked: Asked[] = [];

  constructor(mode: RepairMode = 'HINTED-HANDOFF') {
    const start = readClock(this.host);
    this.clockMonitor = new ClockMonitor(start, 2);
    const replicas: ReplicaDirectory = {
      servesReads: (node) => this.readable.has(node),
      takesWrites: (node) => this.writable.has(node),
      distanceMs: (node) => ['a', 'b', 'c'].indexOf(node),
      clientOf: (node) => ({
        hasCapacity: () => !this.full.has(node),
        send: (request, _deadlineMs, reply) => {
          const isLocalRead = node === 'a' && request.operation === 'read-value';
          if (isLocalRead && this.localRead) reply(this.localRead);
          else this.#asked.push({ node, request, reply });
        },
      }),
    };
    const hints: HintSink = {
      keep: (target, _key, record) => this.hints.push([target, record]),
    };
    const dirty = { mark: async (target: string) => void this.marked.push(target) };
    this.coordinator = new Coordinator({
      opensViews: () => true,
      failures: neverFailing,
      ...contextOf(this.host),
      mode,
      hybridClock: new HybridClock(),
      clockMonitor: this.clockMonitor,
      replicas,
      hints,
      dirty,
      writeGuard: {
        cover: (_token, _clock, onCovered = () => {}) => {
          if (this.isCovering) onCovered(true);
          else this.uncovered.push(onCovered);
          return undefined;
        },
      },
      readRepair: new ReadRepair({ ...contextOf(this.host), replicas, dirty, mode }),
    });
    this.coordinator.accept(true);
    for (const node of ['b', 'c']) this.compareClocks(node, 0);
  }

  /** Marks a node up or down. */
  setLive(node: string, isLive: boolean): void {
    for (const set of [this.readable, this.writable]) {
      if (isLive) set.add(node);
      else set.delete(node);
    }
  }

  /** Records a clock sample for a node. */
  compareClocks(node: string, aheadMs: number): void {
    const now = readClock(this.host);
    this.clockMonitor.addSample(node, now.realtimeMs + aheadMs, now, now);
  }

  /** Returns the requests sent since the last call. */
  take(): readonly Asked[] {
    return this.#asked.splice(0);
  }

  /** A successful reply that reports `version`. */
  holds(version: Version | undefined, behindMs = 0): ReplicaReply {
    const clockMs = this.host.realtimeMs() - behindMs;
    return { outcome: 'ok', version, record: undefined, clockMs };
  }
}

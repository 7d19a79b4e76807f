import { rethrowIfBug } from '../../../src/base/assert.ts';
import { evenOwners, type Ring } from '../../../src/model/ring.ts';
import { abortChange, areTokensSettled, isRollback } from '../../../src/server/ring/ring-change.ts';
import { planJoin } from '../../../src/server/ring/ring-plan.ts';
import { type UnsyncedFate, unsyncedFates } from '../../support/disk/simulated-file.ts';
import type { FileKind, SpaceLevel } from '../../support/disk/simulated-file-system.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import type { WeakLevelOptions } from '../checkers/weak-levels.ts';
import type { Profile } from './profile.ts';
import { isLastInZone, isolateZone, planZoneFaults, relabel, zoneMembers } from './zone-faults.ts';
import {
  beginZookeeperFault,
  planZookeeperFaults,
  type ZookeeperFaultKind,
} from './zookeeper-faults.ts';

/** The kinds of fault. Faults are planned before a run, so the shrinker can omit any of them. */
export type FaultKind =
  | 'kill'
  | 'kill-all'
  | 'stop'
  | 'lose-disk'
  | 'pause'
  | 'isolate'
  | 'cut'
  | 'reset'
  | 'slow'
  | 'clock'
  | 'io-error'
  | 'full'
  | 'low-space'
  | 'stall'
  | 'damage'
  | 'corrupt-metadata'
  | 'kill-zone'
  | 'isolate-zone'
  | 'relabel'
  | 'ring'
  | ZookeeperFaultKind;

/** Whether a fault can destroy data that its node has acknowledged. */
export function isDiskFault(kind: FaultKind): boolean {
  return kind === 'damage' || kind === 'lose-disk' || kind === 'corrupt-metadata';
}

export interface Fault {
  /** Relative to the start of the workload. */
  readonly atMs: number;
  readonly kind: FaultKind;
  readonly node: string;
  /** The other end of a link. */
  readonly other: string;
  readonly durationMs: number;
  /** A random number from 0 to 1 that selects the fault's variant or severity. */
  readonly detail: number;
  /** Describes a rule of `message-faults.ts`, to which the other fields do not apply. */
  readonly rule?: string;
}

/** The faults of a seed, in time order. */
export function planFaults(seed: number, names: readonly string[], profile: Profile): Fault[] {
  const random = new SeededRandom(seed * 2 + 2);
  // All disk faults hit one node: the guarantees do not cover data loss on two.
  const unlucky = random.pick(names);
  let disksLost = 0;
  return Array.from({ length: profile.faults }, (): Fault => {
    const kind = random.pick(profile.faultKinds);
    const node = isDiskFault(kind) ? unlucky : random.pick(names);
    const fault = {
      atMs: random.below(profile.durationMs),
      kind,
      node,
      other: random.pick(names),
      durationMs: 1 + random.below(profile.faultMsMax),
      detail: random.fraction(),
    };
    if (kind === 'lose-disk' && disksLost++ > 0) {
      return { ...fault, kind: 'kill', node: random.pick(names) };
    }
    return fault;
  })
    .concat(planZoneFaults(seed, names, profile), planZookeeperFaults(seed, names, profile))
    .sort((left, right) => left.atMs - right.atMs);
}

export function describeFault({
  atMs,
  kind,
  node,
  other,
  durationMs,
  detail,
  rule,
}: Fault): string {
  if (rule !== undefined) return rule;
  const link = ['cut', 'reset', 'slow'].includes(kind) ? `${node}>${other}` : node;
  return `at ${atMs} ms ${kind} ${link} for ${durationMs} ms (${detail.toFixed(3)})`;
}

/** Injects faults into a cluster and reverts them when they end. */
export class Faults {
  /** Whether and when a fault has destroyed data so far. */
  loss: WeakLevelOptions = {};
  readonly #cluster: SimulatedCluster;
  readonly #keys: readonly Uint8Array[];
  readonly #slow = new Map<string, number>();
  /** Active partitions, tracked separately so that ending one leaves the others in place. */
  readonly #cuts = new Set<() => void>();
  #isOver = false;
  /** Nodes that are never repaired. Once set, no scheduled fault begins or ends. */
  #abandoned: readonly string[] | undefined;

  constructor(cluster: SimulatedCluster, keys: readonly Uint8Array[]) {
    this.#cluster = cluster;
    this.#keys = keys;
  }

  /** The current extra latency from one node to another. */
  slownessMs(from: string, to: string): number {
    return this.#slow.get(`${from}>${to}`) ?? 0;
  }

  /** Schedules faults relative to the current time. */
  schedule(faults: readonly Fault[]): void {
    const { time } = this.#cluster;
    const startMs = time.nowMs;
    for (const fault of faults) {
      time.at(startMs + fault.atMs, () => {
        if (this.#abandoned !== undefined) return;
        const undo = this.#begin(fault);
        time.at(time.nowMs + fault.durationMs, () => {
          if (this.#abandoned === undefined) undo();
        });
      });
    }
  }

  /** Like {@link end}, but `nodes` never recover, and neither does ZooKeeper. */
  endExcept(nodes: readonly string[]): void {
    this.#abandoned = nodes;
    this.end();
  }

  /** Ends all faults: restores links, clocks and disks, and starts every node. */
  end(): void {
    this.#isOver = true;
    this.#slow.clear();
    this.#cuts.clear();
    this.#cluster.network.heal();
    if (this.#abandoned === undefined) this.#cluster.zookeeper?.heal();
    for (const node of this.#cluster.names) {
      const { fileSystem } = this.#cluster.disk(node);
      // Stalls are bounded even on a node that is never repaired.
      fileSystem.resume();
      if (this.#abandoned?.includes(node)) continue;
      const host = this.#cluster.host(node);
      host.resume();
      host.skewMs = 0;
      host.drift = 0;
      fileSystem.heal();
      this.boot(node);
    }
  }

  /** Starts a node if it is down, retrying until startup succeeds. */
  boot(node: string): void {
    const { time } = this.#cluster;
    const isGone = this.#abandoned?.includes(node) || !this.#cluster.names.includes(node);
    if (isGone || !this.#cluster.host(node).isDead) return;
    const { skewMs, drift } = this.#cluster.host(node);
    const booted = this.#cluster.boot(node, this.#isOver ? 0 : skewMs);
    const host = this.#cluster.host(node);
    if (!this.#isOver) host.drift = drift;
    // Startup can fail, for example on a full disk. Restart the node as a supervisor would.
    booted.catch(() => {
      if (host.isDead) return;
      host.kill();
      time.at(time.nowMs + 500, () => this.boot(node));
    });
  }

  /** @returns a function that ends the fault. */
  #begin(fault: Fault): () => void {
    const { kind, node, other, durationMs, detail } = fault;
    const { network } = this.#cluster;
    const host = this.#cluster.host(node);
    const boot = () => this.boot(node);
    if (isDiskFault(kind)) this.#noteLoss(kind);
    switch (kind) {
      case 'kill':
        this.#kill(node, fateOf(detail));
        return boot;
      case 'kill-all':
        return this.#killAll(() => this.#cluster.names, fateOf(detail));
      case 'kill-zone':
        return this.#killAll(() => zoneMembers(this.#cluster, node), fateOf(detail));
      case 'isolate-zone':
        return this.#cut(() => isolateZone(this.#cluster, node));
      case 'lose-disk':
        this.#kill(node, 'lost');
        this.#cluster.wipe(node);
        return boot;
      case 'corrupt-metadata':
        this.#corruptMetadata(node, detail);
        return boot;
      case 'stop':
        return this.#stop(node);
      case 'pause':
        host.pause();
        return () => host.resume();
      case 'isolate':
        return this.#cut(() => network.isolate(node));
      case 'cut':
        return this.#cut(() => {
          network.cut(node, other);
          if (detail < 0.5) network.cut(other, node);
        });
      case 'reset':
        network.reset(node, other, detail * durationMs);
        return () => undefined;
      case 'slow':
        this.#slow.set(`${node}>${other}`, detail * 400);
        return () => this.#slow.delete(`${node}>${other}`);
      case 'clock':
        host.skewMs += Math.round((detail - 0.5) * (detail < 0.8 ? 1_000 : 100_000));
        return () => {
          host.skewMs = 0;
        };
      case 'io-error':
        return this.#failDisk(node, detail);
      case 'full':
        return this.#fillDisk(node, 'exhausted');
      case 'low-space':
        return this.#fillDisk(node, detail < 0.3 ? 'nearly-full' : 'reserve-only');
      case 'stall':
        return this.#stallDisk(node, detail < 0.5, stalledFiles[Math.floor(detail * 1_000) % 4]);
      case 'damage':
        this.#damage(node, detail);
        return () => undefined;
      case 'ring':
      case 'relabel':
        if (kind === 'ring') this.#changeRing(node, detail);
        else if (this.#isAwake(node)) relabel(this.#cluster, node);
        return () => {
          if (detail < 0.4) this.#turnRingBack(node);
        };
      default:
        return beginZookeeperFault(this.#cluster, fault);
    }
  }

  /** Damage may hit a record that is written at any later time. */
  #noteLoss(kind: FaultKind): void {
    const atMs = kind === 'damage' ? Number.POSITIVE_INFINITY : this.#cluster.time.nowMs;
    this.loss = { isDiskLost: true, lostAtMs: Math.max(atMs, this.loss.lostAtMs ?? 0) };
  }

  /** Removes a node, adds one, or moves a third of the tokens, some to entirely new replicas. */
  #changeRing(node: string, detail: number): void {
    if (!this.#isAwake(node)) return;
    const { nodes } = this.#cluster.ring;
    const names = this.#cluster.names.filter((name) => nodes.includes(name));
    const first = 1 + Math.floor(detail * (names.length - 1));
    if (isLeave(detail) && names.length > 3) {
      if (isLastInZone(this.#cluster.ring, names[first] ?? node)) return;
      this.#cluster.leave(node, names[first] ?? node).catch(() => undefined);
      return;
    }
    if (detail > 0.4 && detail < 0.55 && names.length < 6) {
      const newcomer = `replica${this.#cluster.names.length}`;
      this.#cluster
        .join(newcomer, node)
        .then(() => this.#cluster.carryOut(newcomer, (ring) => planJoin(ring, newcomer)))
        .catch(() => undefined);
      return;
    }
    const turned = evenOwners([...names.slice(first), ...names.slice(0, first)]);
    const ownersOf = ({ owners }: Ring) =>
      owners.map((owner, token) => (token % 64 < 21 ? (turned[token] ?? owner) : owner));
    this.#cluster.changeRing(node, ownersOf).catch(() => undefined);
  }

  #turnRingBack(node: string): void {
    if (!this.#isAwake(node)) return;
    // The server refuses an abort once all tokens have moved, because a leaving node has drained by then.
    const isDone = (ring: Ring) => !ring.change || isRollback(ring) || areTokensSettled(ring);
    const wish = (ring: Ring) => (isDone(ring) ? undefined : abortChange(ring));
    this.#cluster
      .engine(node)
      .parts.ringChanges.decide(wish)
      .catch(() => undefined);
  }

  #isAwake(node: string): boolean {
    return this.#cluster.isUp(node) && !this.#cluster.host(node).isPaused;
  }

  #cut(cut: () => void): () => void {
    cut();
    this.#cuts.add(cut);
    return () => {
      if (!this.#cuts.delete(cut)) return;
      this.#cluster.network.heal();
      for (const other of this.#cuts) other();
    };
  }

  #kill(node: string, fate: UnsyncedFate): void {
    if (!this.#cluster.host(node).isDead) this.#cluster.kill(node, fate);
  }

  #killAll(nodes: () => readonly string[], fate: UnsyncedFate): () => void {
    for (const node of nodes()) this.#kill(node, fate);
    return () => {
      for (const node of nodes()) this.boot(node);
    };
  }

  #stop(node: string): () => void {
    if (!this.#cluster.isUp(node)) return () => undefined;
    const host = this.#cluster.host(node);
    // Mirrors the real process, which forces an exit after 9 s.
    this.#cluster.time.at(this.#cluster.time.nowMs + 9_000, () => {
      if (!host.isDead && this.#cluster.host(node) === host) this.#cluster.kill(node);
      this.boot(node);
    });
    void this.#cluster
      .stopNode(node)
      .catch(rethrowIfBug)
      .then(() => this.boot(node));
    return () => undefined;
  }

  #failDisk(node: string, detail: number): () => void {
    const { fileSystem } = this.#cluster.disk(node);
    fileSystem.fail(detail < 0.7 ? 'tables' : 'state', 1 + Math.floor(detail * 8));
    return () => this.boot(node);
  }

  #fillDisk(node: string, level: SpaceLevel): () => void {
    const { fileSystem } = this.#cluster.disk(node);
    fileSystem.spaceLevel = level;
    return () => {
      fileSystem.spaceLevel = 'ample';
    };
  }

  /** A stall leaves a write in flight, so a power loss at its end is likely to tear the journal. */
  #stallDisk(node: string, endsInPowerLoss: boolean, files: FileKind | undefined): () => void {
    const { fileSystem } = this.#cluster.disk(node);
    fileSystem.stall(files);
    return () => {
      if (endsInPowerLoss && !this.#isOver && this.#cluster.isUp(node)) {
        this.#kill(node, 'torn');
        this.boot(node);
      }
      fileSystem.resume();
    };
  }

  /** If the node then refuses to start, its operator rebuilds it. */
  #corruptMetadata(node: string, detail: number): void {
    this.#kill(node, 'lost');
    const disk = this.#cluster.disk(node);
    this.#cluster.audit.protocols.cluster.corruptNodes.add(node);
    if (disk.flipMetadata(new SeededRandom(detail * 2 ** 32))) disk.rebuild();
  }

  #damage(node: string, detail: number): void {
    const disk = this.#cluster.disk(node);
    const key = this.#keys[Math.floor(detail * this.#keys.length)];
    if (key === undefined) return;
    if (disk.hasRecord(key)) {
      // Half of the faults also leave a copy of the row under a key that no client wrote.
      if (Math.floor(detail * 2 ** 16) % 4 < 2) disk.copyRecord(key, Uint8Array.of(...key, 0));
      disk.flipRecord(key, 1);
    }
    // Under load, the journal usually holds a newer record that hides the one in the database.
    disk.flipNextRecord(key);
  }
}

/** A stall of one kind of file lets the other overtake it, as a new ring does a write to the journal. */
const stalledFiles = [undefined, 'tables', 'tables', 'state'] as const;

/** The `detail` of a stall that holds only the journal and the database, and ends without a power loss. */
export const tablesStall = 0.5015;

function fateOf(detail: number): UnsyncedFate {
  return unsyncedFates[Math.floor(detail * unsyncedFates.length)] ?? 'lost';
}

/** Whether a ring fault removes a node, provided that three remain. */
export function isLeave(detail: number): boolean {
  return detail > 0.8;
}

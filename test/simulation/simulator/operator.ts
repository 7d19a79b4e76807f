import { rethrowIfBug } from '../../../src/base/assert.ts';
import { encodeText } from '../../../src/base/bytes.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { isSameAddress } from '../../../src/model/node-address.ts';
import type { Ring } from '../../../src/model/ring.ts';
import { canDoWithout } from '../../../src/server/ring/ring-change.ts';
import {
  type RingAction,
  type RingChangeParameters,
  ringActions,
} from '../../../src/wire/cluster-proto.ts';
import type { SeededRandom } from '../../support/simulated-time.ts';
import { CallRecorder } from '../../support/workloads/call-recorder.ts';
import { dropHints, rethrowUnlessFailedRequest } from './backups.ts';
import { differences } from './differences.ts';
import type { Faults } from './faults.ts';
import type { OperatedCluster } from './operated-cluster.ts';

type Parameters = Partial<RingChangeParameters>;

/** Every procedure must complete within this time. Each fault lasts a few seconds. */
const procedureMsMax = 120_000;
const pollMs = 250;
/** How long the operator waits before repeating an announcement that no running seed knows of. */
const announceMsMax = 10_000;

/**
 * Follows docs/operate/scale.md, docs/operate/backup.md and docs/operate/networking.md: adds, removes and replaces nodes,
 * changes the ring and addresses, and rebuilds lost disks. It destroys a disk or a machine only where
 * the documented guarantees cover that; incident-kinds.ts goes beyond them.
 *
 * Each method throws if its procedure does not complete in time.
 */
export class Operator {
  /** What the operator did, for failure reports. */
  readonly log: string[] = [];
  /** Keys that a node wrote just before its machine was lost, and that nothing writes again. */
  readonly lastWrites: Uint8Array[] = [];
  readonly #cluster: OperatedCluster;
  readonly #random: SeededRandom;
  readonly #faults: Faults;
  /** The node that last lost its disk. */
  #wiped: string | undefined;
  #leaver: string | undefined;
  #nextNumber: number;

  constructor(cluster: OperatedCluster, random: SeededRandom, faults: Faults) {
    this.#cluster = cluster;
    this.#random = random;
    this.#faults = faults;
    const usedNames = [...cluster.founders, ...cluster.names];
    this.#nextNumber = 1 + Math.max(...usedNames.map((name) => Number(name.replace(/\D/g, ''))));
  }

  /** Waits until every node has joined the cluster and has all its data. */
  untilWhole(): Promise<void> {
    const cluster = this.#cluster;
    return this.#until('waiting for all nodes', () =>
      cluster.names.every((node) => this.#isBootstrapped(node)),
    );
  }

  /**
   * Waits until the replicas agree on {@link lastWrites}. Throws if they differ while no repair is
   * pending, because an export or a later procedure would soon hide that.
   */
  untilLastWritesConverge(): Promise<void> {
    const cluster = this.#cluster;
    return this.#until('repairing the writes whose hints were lost', () => {
      const [stale] = differences(cluster, this.lastWrites);
      if (stale === undefined) return true;
      if (cluster.names.every((node) => this.#isBootstrapped(node)) && cluster.owesNothing())
        throw new Error(`${stale} after the loss of a node, but no hint or dirty mark records it`);
      return false;
    });
  }

  async grow(): Promise<void> {
    await this.#change('join', { node: await this.#startNewNode() });
  }

  /** Removes a node, which is the oldest more often than not. */
  async shrink(): Promise<void> {
    const node = await this.#pickLeaver();
    await this.#remove(node, 'leave', { node });
  }

  async replace(): Promise<void> {
    const replaced = await this.#pickLeaver();
    await this.#remove(replaced, 'replace', { replaced, node: await this.#startNewNode() });
  }

  /** A ring change that keeps the members. */
  async rearrange(): Promise<void> {
    const random = this.#random;
    const { nodes } = this.#cluster.ring;
    const first = random.below(256);
    const labels = nodes.map((node) => `${node}=${random.pick(['a', 'b', 'c', ''])}`);
    const replicas = [
      'replicas',
      { replicationFactor: random.pick([1, 1, 2, 3, 3, 4, 5, 5]) },
    ] as const;
    const [action, parameters] = random.pick<readonly [RingAction, Parameters]>([
      ['move', { first, last: Math.min(255, first + random.below(64)), node: random.pick(nodes) }],
      ['balance', {}],
      ['zone', { zones: labels.join() }],
      replicas,
      replicas,
    ]);
    await this.#change(action, parameters);
  }

  /** Stops a node and starts it at a new address, while the others keep running. */
  async changeAddress(random: SeededRandom): Promise<void> {
    const cluster = this.#cluster;
    const { announcing, founders, machines, names, time } = cluster;
    await this.untilWhole();
    const node = random.pick(names);
    const needsSeed = names.some((name) => !founders.includes(name));
    if (needsSeed && names.length === 1) return;
    const label = `change the address of ${node}${needsSeed ? ' with --join' : ''}`;
    this.#note(label);
    if (random.fraction() < 0.5 && cluster.isUp(node))
      await Promise.race([cluster.stopNode(node).catch(rethrowIfBug), time.sleep(9_000)]);
    cluster.kill(node, 'cached');
    machines.set({ ...machines.of(node), host: `${node}-${Math.round(time.nowMs)}` });
    if (needsSeed) announcing.add(node);
    await time.sleep(random.below(3_000));
    this.#faults.boot(node);
    let startedAtMs = time.nowMs;
    await this.#until(label, () => {
      if (names.every((peer) => this.#hasFollowed(peer, node))) return true;
      const isLost = needsSeed && cluster.isUp(node) && !cluster.hasLiveSeed(node);
      if (!isLost || time.nowMs < startedAtMs + announceMsMax) return false;
      this.#restartWithSeed(node);
      startedAtMs = time.nowMs;
      return false;
    });
    announcing.delete(node);
  }

  /** Destroys or discards one node's data and starts it with `--rebuild`, without waiting for it. */
  loseDisk(): void {
    const cluster = this.#cluster;
    const candidates = cluster.joined.filter(
      (node) => node !== this.#leaver && cluster.ring.nodes.includes(node),
    );
    if (candidates.length === 0 || this.#toleratedLosses() < 1) return;
    const node = this.#random.pick([candidates[0] ?? '', this.#random.pick(candidates)]);
    const isKept = this.#random.fraction() < 0.3;
    this.#note(`${isKept ? 'discard' : 'lose'} the data of ${node}`);
    this.#wiped = node;
    cluster.kill(node);
    if (isKept) cluster.disk(node).rebuild();
    else cluster.disk(node).wipe();
    this.#faults.boot(node);
  }

  /** Whether a peer is connected to a moved node, and has any announced address in its ring. */
  #hasFollowed(peer: string, node: string): boolean {
    const cluster = this.#cluster;
    if (!cluster.isUp(peer) || !cluster.isUp(node)) return false;
    const { links, ring } = cluster.engine(peer).parts;
    const stored = ring.current.addresses.find(({ name }) => name === node);
    const isStale =
      cluster.announcing.has(node) && !isSameAddress(stored, cluster.machines.of(node));
    return !isStale && links.isLive(node) && cluster.engine(node).parts.links.isLive(peer);
  }

  #restartWithSeed(node: string): void {
    this.#note(`restart ${node} with --join`);
    this.#cluster.kill(node, 'cached');
    this.#faults.boot(node);
  }

  async #pickLeaver(): Promise<string> {
    // The ring is unknown while every node is down.
    await this.#until('waiting for a node', () => this.#cluster.joined.length > 0);
    const { nodes } = this.#cluster.ring;
    return this.#random.pick([nodes[0] ?? '', this.#random.pick(nodes)]);
  }

  async #startNewNode(): Promise<string> {
    const node = `replica${this.#nextNumber++}`;
    this.#note(`start ${node}`);
    this.#cluster.add(node);
    this.#faults.boot(node);
    await this.#until(`starting ${node}`, () => this.#cluster.joined.includes(node));
    return node;
  }

  /** Removes a node that is running, or whose machine is lost before or during the change. */
  async #remove(leaver: string, action: RingAction, parameters: Parameters): Promise<void> {
    const cluster = this.#cluster;
    const loss = this.#random.pick(['never', 'never', 'before', 'before', 'during']);
    const loseMachine = () => {
      if (this.#toleratedLosses() < 2 || leaver === this.#rebuilding) return false;
      this.#note(`lose the machine of ${leaver}`);
      cluster.retire(leaver);
      return true;
    };
    this.#leaver = leaver;
    if (loss === 'before' && this.#toleratedLosses() >= 2) await this.#leaveHints(leaver);
    const isLost = loss === 'before' && loseMachine();
    if (isLost && this.#random.fraction() < 0.5) this.loseDisk();
    const resumeWithout = async () => {
      if (canDoWithout(cluster.ring, leaver) && loseMachine()) await this.#resume(leaver);
    };
    const without = isLost ? leaver : '';
    await this.#change(
      action,
      { ...parameters, without },
      loss === 'during' ? resumeWithout : undefined,
    );
    this.#leaver = undefined;
    if (cluster.names.includes(leaver) && !cluster.ring.nodes.includes(leaver))
      cluster.retire(leaver);
  }

  /** Writes keys through a node that is cut off from one peer, so that only its hints record them. */
  async #leaveHints(node: string): Promise<void> {
    const cluster = this.#cluster;
    const { random, ring, time } = cluster;
    if (!cluster.joined.includes(node)) return;
    const other = random.pick(ring.nodes.filter((peer) => peer !== node));
    this.#note(`cut ${node} off from ${other}`);
    this.#faults.schedule([{ atMs: 0, kind: 'cut', node, other, durationMs: 1_500, detail: 0 }]);
    const recorder = new CallRecorder(cluster, { giveUpMs: 100 });
    const keys = Array.from({ length: 8 }, () =>
      encodeText(`${String.fromCharCode(random.below(128))}last${random.below(1e6)}`),
    );
    this.lastWrites.push(...keys);
    await Promise.all([
      ...keys.map((key) => recorder.call({ by: node, key, kind: 'put', timeoutMs: 500 })),
      time.sleep(1_000),
    ]);
  }

  /** Plans and commits a change, interferes with it, and waits until it is over. */
  async #change(action: RingAction, parameters: Parameters, interfere = () => this.#interfere()) {
    const cluster = this.#cluster;
    const label = `ring ${action} ${Object.values(parameters).join(' ')}`;
    const mayShrink = action === 'leave' || action === 'replicas';
    if (this.#random.fraction() < (mayShrink ? 0.5 : 0.15)) await this.#makeReplicasStale();
    if (this.#random.fraction() < 0.15) this.loseDisk();
    this.#note(label);
    await this.#retry(label, async () => {
      if (cluster.ring.change !== undefined) return;
      const plan = await this.#send(action, parameters).catch((error: unknown) => {
        // The request may be pointless, or an earlier try may have completed.
        if (!isPointless(error, cluster.ring)) throw error;
      });
      if (plan) await this.#send(action, { ...parameters, planId: plan.planId });
    });
    await cluster.time.sleep(this.#random.below(2_500));
    await interfere();
    await this.#until(label, () => this.#isOverEverywhere());
  }

  /** Takes a minority of the replicas down for maintenance, and drops the hints for them. */
  async #makeReplicasStale(): Promise<void> {
    const cluster = this.#cluster;
    const minority = Math.floor((cluster.ring.replicas - 1) / 2);
    const nodes = cluster.ring.nodes.filter((node) => cluster.joined.includes(node));
    const first = this.#random.below(nodes.length);
    const stale = [...nodes, ...nodes].slice(first, first + Math.min(minority, nodes.length));
    if (stale.length === 0) return;
    this.#note(`stop ${stale.join(', ')} and drop their hints`);
    for (const node of stale) cluster.kill(node, 'cached');
    await cluster.time.sleep(2_000);
    await Promise.all(
      cluster.joined.map((node) => dropHints(cluster, node).catch(rethrowUnlessFailedRequest)),
    );
    for (const node of stale) this.#faults.boot(node);
  }

  async #interfere(): Promise<void> {
    const { ring, time } = this.#cluster;
    const choice = this.#random.pick(['none', 'none', 'none', 'disk', 'pause', 'abort']);
    if (ring.change === undefined) return;
    if (choice === 'disk') this.loseDisk();
    if (choice === 'pause') {
      await this.#control('pause');
      await time.sleep(this.#random.below(2_000));
      await this.#resume('');
    }
    if (choice === 'abort') await this.#abort();
  }

  /** Aborts the change, and rebuilds a lost node that remains a member as a result. */
  async #abort(): Promise<void> {
    const cluster = this.#cluster;
    await this.#control('abort');
    await this.#until(
      'waiting for all nodes',
      () => cluster.joined.length === cluster.names.length,
    );
    const { change, nodes } = cluster.ring;
    const lost = nodes.find((node) => !cluster.names.includes(node) && node !== change?.leaver);
    if (lost === undefined) return;
    this.#note(`rebuild ${lost} on a new machine`);
    cluster.add(lost);
    cluster.disk(lost).wipe();
    cluster.setSeed(lost, true);
    this.#faults.boot(lost);
    await this.untilWhole();
  }

  #resume(without: string): Promise<void> {
    return this.#control('resume', { without });
  }

  #control(action: RingAction, parameters: Parameters = {}): Promise<void> {
    this.#note(`ring ${action} ${parameters.without ?? ''}`);
    return this.#retry(`ring ${action}`, async () => {
      // The ring is unknown while every node is down.
      if (this.#cluster.ring.change === undefined && this.#cluster.joined.length > 0) return;
      await this.#send(action, parameters).catch((error: unknown) => {
        if (!/all tokens have moved/.test(String(error))) throw error;
      });
    });
  }

  #send(action: RingAction, parameters: Parameters) {
    const { joined, ring } = this.#cluster;
    const current = joined.filter(
      (node) =>
        this.#cluster.engine(node).parts.ring.current.epoch === ring.epoch &&
        ring.nodes.includes(node),
    );
    if (current.length === 0) return Promise.reject(new QuorateError('NODE_NOT_READY'));
    const defaults = { node: '', replaced: '', first: 0, last: 0, planId: '', without: '' };
    const request = { ...defaults, ...parameters, action: ringActions[action] };
    return this.#cluster.ask(this.#cluster.random.pick(current), (handlers) =>
      handlers.changeRing(request, { timeoutMs: 15_000 }),
    );
  }

  /** Whether every member runs and has the same ring, with no change in progress. */
  #isOverEverywhere(): boolean {
    const cluster = this.#cluster;
    const { change, epoch, nodes } = cluster.ring;
    const hasRing = (node: string) =>
      cluster.joined.includes(node) && cluster.engine(node).parts.ring.current.epoch === epoch;
    return change === undefined && nodes.every(hasRing);
  }

  /**
   * 1 if a disk may be lost now, and 2 if a machine may. A lost disk needs one other copy of each
   * write. A lost machine also needs a majority of every replica list, and of the owners, to remain.
   */
  #toleratedLosses(): number {
    const cluster = this.#cluster;
    const { ring } = cluster;
    const isKnown = cluster.names.every((node) => cluster.isUp(node) || node === this.#wiped);
    if (!isKnown) return 0;
    const lists = [
      ...ring.places.flatMap(({ replicas, next = replicas }) => [replicas, next]),
      ...ring.targetLists(),
    ];
    const replicas = Math.min(ring.replicas, ...lists.map(({ length }) => length));
    const isMachineLost = ring.nodes.some((node) => !cluster.names.includes(node));
    if (this.#rebuilding !== undefined) return 0;
    if (isMachineLost) return ring.change === undefined && replicas >= 5 ? 1 : 0;
    return Math.min(2, replicas - 1);
  }

  get #rebuilding(): string | undefined {
    const node = this.#wiped;
    if (node === undefined || !this.#cluster.names.includes(node) || this.#isBootstrapped(node))
      this.#wiped = undefined;
    return this.#wiped;
  }

  #isBootstrapped(node: string): boolean {
    return (
      this.#cluster.joined.includes(node) &&
      this.#cluster.engine(node).parts.rebuild?.status().isOver !== false
    );
  }

  async #retry(label: string, attempt: () => Promise<void>): Promise<void> {
    let failure: unknown;
    const succeeds = () =>
      attempt().then(
        () => true,
        (error: unknown) => {
          rethrowUnlessFailedRequest(error);
          failure = error;
          return false;
        },
      );
    await this.#until(label, succeeds).catch((error: unknown) => {
      throw new Error(`${error}; last failure: ${failure}`);
    });
  }

  async #until(label: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
    const cluster = this.#cluster;
    const untilMs = cluster.time.nowMs + procedureMsMax;
    while (!(await isDone())) {
      if (cluster.clusterIds.size > 1) throw new Error(`${label}: a second cluster was founded`);
      if (cluster.time.nowMs > untilMs) throw new Error(`${label} did not complete`);
      for (const node of cluster.names.filter((name) => cluster.waitsForSeed(name)))
        this.#restartWithSeed(node);
      await cluster.time.sleep(pollMs);
    }
    if (cluster.clusterIds.size > 1) throw new Error(`${label}: a second cluster was founded`);
  }

  #note(action: string): void {
    this.log.push(`at ${Math.round(this.#cluster.time.nowMs)} ms ${action}`);
  }
}

/** Whether a plan was refused because there is nothing to do. */
function isPointless(error: unknown, ring: Ring): boolean {
  if (!(error instanceof QuorateError) || error.code !== 'INVALID_ARGUMENT') return false;
  return ring.change === undefined;
}

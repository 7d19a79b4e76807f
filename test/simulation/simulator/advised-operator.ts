/**
 * An operator who knows which disks and machines are physically lost, and otherwise acts only on the
 * text of status and of errors. Of several applicable remedies, it follows a random one.
 */
import { requiredAcks } from '../../../src/model/consistency-level.ts';
import { summarizeHealth } from '../../../src/server/status/health-summary.ts';
import {
  type DescribedCluster,
  type RingAction,
  type RingChangeParameters,
  ringActions,
} from '../../../src/wire/cluster-proto.ts';
import type { SeededRandom } from '../../support/simulated-time.ts';
import type { OperatedCluster } from './operated-cluster.ts';

type Remedy = () => unknown;

/** Long enough for every node to notice the previous action. */
const pollMs = 4_000;
const recoveryMsMax = 400_000;
/** The operator salvages only after waiting this long for a rebuild. */
const salvageAfterMs = 45_000;
const rebuildCommand = /--rebuild --join/;

export class AdvisedOperator {
  /** What happened, for failure reports. */
  readonly log: string[] = [];
  /** The nodes whose data is destroyed and not rebuilt yet. */
  readonly lostDisks = new Set<string>();
  /** The nodes that cannot start until the operator provides a new machine. */
  readonly lostMachines = new Set<string>();
  /** A warning that the incident may leave behind, and that only time resolves. */
  expectedWarning: RegExp | undefined;
  readonly #cluster: OperatedCluster;
  readonly #random: SeededRandom;
  readonly #rebuilding = new Set<string>();

  constructor(cluster: OperatedCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
  }

  /** Whether every key still has a majority of its copies, on running or stopped nodes. */
  get hasIntactMajority(): boolean {
    return this.#cluster.ring.places.every(({ replicas }) => {
      const intact = replicas.filter((node) => !this.lostDisks.has(node));
      return intact.length >= requiredAcks('QUORUM', replicas.length);
    });
  }

  /** The refusals of nodes that have never lost their data. */
  get falseRefusals(): readonly string[] {
    const damaged = [...this.lostDisks, ...this.#rebuilding];
    return this.#cluster.refusals.filter(
      (refusal) => !damaged.some((node) => refusal.startsWith(`${node}: `)),
    );
  }

  note(event: string): void {
    this.log.push(`at ${Math.round(this.#cluster.time.nowMs)} ms ${event}`);
  }

  /** Starts or restarts a node. Its process ends if its start is refused. */
  start(node: string, hasSeed = false): void {
    const cluster = this.#cluster;
    this.note(`start ${node}`);
    cluster.kill(node, 'cached');
    cluster.exitMessages.delete(node);
    cluster.setSeed(node, hasSeed);
    const booted = cluster.boot(node);
    const host = cluster.host(node);
    booted.catch(() => host.isDead || cluster.kill(node, 'cached'));
  }

  /** Starts a node with `--join`, once the members have noticed earlier failures. @returns its name. */
  async startNewNode(): Promise<string> {
    const cluster = this.#cluster;
    const node = `replica${cluster.names.length}`;
    await cluster.time.advance(pollMs);
    cluster.add(node);
    this.start(node);
    await cluster.time.advance(pollMs);
    return node;
  }

  /** Runs a ring command through a node, and commits its plan if it has one. */
  async ring(by: string, action: RingAction, parameters: Partial<RingChangeParameters> = {}) {
    this.note(`ring ${action} ${Object.values(parameters).join(' ')}`);
    const defaults = { node: '', replaced: '', first: 0, last: 0, without: '' };
    const request = { ...defaults, ...parameters, action: ringActions[action] };
    const send = (planId: string) =>
      this.#cluster.time.settle(
        this.#cluster.ask(by, (handlers) =>
          handlers.changeRing({ ...request, planId }, { timeoutMs: 15_000 }),
        ),
      );
    const { planId, shares } = await send('');
    if (shares.length > 0) await send(planId);
  }

  /** Like {@link ring}, but waits until the change has finished. */
  async changeRing(by: string, action: RingAction, parameters: Partial<RingChangeParameters>) {
    const cluster = this.#cluster;
    await this.ring(by, action, parameters);
    await cluster.time.until(() => cluster.ring.change === undefined, recoveryMsMax, 200);
    await cluster.time.advance(pollMs);
  }

  /** Removes a node from the ring, and adds it again with an empty directory. */
  async reinstall(by: string, node: string, without = ''): Promise<void> {
    const cluster = this.#cluster;
    await this.changeRing(by, 'leave', { node, without });
    cluster.kill(node);
    cluster.disk(node).wipe();
    cluster.disk(node).omitFlag();
    this.start(node, true);
    await cluster.time.advance(pollMs);
    await this.changeRing(by, 'join', { node, without });
  }

  /** Follows the advice to its end. @throws if advice is wrong, or leads nowhere. */
  async recover(): Promise<'healthy' | 'salvage'> {
    const { time } = this.#cluster;
    const untilMs = time.nowMs + recoveryMsMax;
    for (let actedAtMs = time.nowMs; ;) {
      await time.advance(pollMs);
      const statuses = await this.#readStatuses();
      const summaries = statuses.map((status) => {
        const warnings = status.warnings.filter((text) => !this.expectedWarning?.test(text));
        return summarizeHealth({ ...status, warnings });
      });
      if (summaries.length > 0 && summaries.every(({ state }) => state === 'All is well'))
        return 'healthy';
      if (time.nowMs > untilMs) throw new Error(`a dead end: ${statuses.map(textOf).join('\n')}`);
      const remedies = this.#remedies(statuses);
      if (remedies.length > 0) {
        await this.#random.pick(remedies)();
        actedAtMs = time.nowMs;
      }
      const isSalvageAdvised = summaries.some(({ advice }) => advice?.includes('quorate salvage'));
      if (isSalvageAdvised && time.nowMs > actedAtMs + salvageAfterMs) return 'salvage';
    }
  }

  async #readStatuses(): Promise<DescribedCluster[]> {
    const cluster = this.#cluster;
    for (const node of [...cluster.names]) {
      if (cluster.exitMessages.has(node)) cluster.kill(node, 'cached');
      if (cluster.joined.length > 0 && !cluster.ring.nodes.includes(node)) cluster.retire(node);
    }
    const running = cluster.names.filter((node) => cluster.isUp(node));
    const statuses = await cluster.time.settle(
      Promise.allSettled(running.map((node) => cluster.status(node))),
    );
    for (const node of running) {
      if (cluster.engine(node).parts.rebuild?.status().isOver) this.lostDisks.delete(node);
    }
    return statuses.flatMap((status) => (status.status === 'fulfilled' ? status.value : []));
  }

  #remedies(statuses: readonly DescribedCluster[]): Remedy[] {
    const { exitMessages, names } = this.#cluster;
    return [
      ...(statuses.length === 0 ? this.#starts(names) : []),
      ...[...exitMessages].flatMap(([node, message]) => this.#forDirectory(node, message)),
      ...statuses.flatMap((status) => this.#forStatus(status)),
    ];
  }

  #forStatus(status: DescribedCluster): Remedy[] {
    const { advice = '' } = summarizeHealth(status);
    const text = textOf(status);
    if (/Free some space|full disk/.test(text)) throw new Error(`no disk is full: ${text}`);
    const offersRepair = /--rebuild|--without|remove it from the ring/.test(text);
    if (offersRepair && status.status === 'ready' && !this.hasIntactMajority)
      throw new Error(`this advice cannot work without a majority: ${text}`);
    const down = status.nodes.filter((node) => node.liveness === 'down').map(({ name }) => name);
    const lost = down.filter((node) => this.lostDisks.has(node));
    return [
      ...(/Start .* again|nodes are running/.test(advice) ? this.#starts(down) : []),
      ...(rebuildCommand.test(advice) ? lost.flatMap((node) => this.#rebuild(node)) : []),
      ...status.warnings.flatMap((warning) => this.#forWarning(status.node, warning)),
    ];
  }

  #forWarning(by: string, warning: string): Remedy[] {
    if (warning.startsWith(`${by}: `)) return this.#forDirectory(by, warning);
    const nodeIn = (pattern: RegExp) =>
      [...this.lostMachines].filter((node) => node === pattern.exec(warning)?.[1]);
    return [
      ...nodeIn(/blocked until (\w+).*--rebuild --join/).flatMap((node) => this.#rebuild(node)),
      ...nodeIn(/resume --without (\w+)/).map(
        (without) => () => this.ring(by, 'resume', { without }),
      ),
      ...nodeIn(/(\w+), which is down: .*remove it/).map((node) => () => this.#remove(by, node)),
    ];
  }

  /** The remedies in a message with which a node exits or waits. */
  #forDirectory(node: string, message: string): Remedy[] {
    const cluster = this.#cluster;
    if (!cluster.names.includes(node)) return [];
    if (this.lostDisks.has(node)) return rebuildCommand.test(message) ? this.#rebuild(node) : [];
    if (cluster.disk(node).isMounted) {
      if (cluster.exitMessages.has(node)) throw new Error(`${node} is locked out: ${message}`);
      return [];
    }
    const mount = () => {
      cluster.kill(node);
      cluster.disk(node).mount();
      this.note(`mount the volume of ${node}`);
      this.start(node);
    };
    if (message.includes('its own directory')) return [mount];
    if (message.includes('--rebuild')) throw new Error(`this locks ${node} out: ${message}`);
    return [];
  }

  #starts(nodes: readonly string[]): Remedy[] {
    const cluster = this.#cluster;
    return nodes
      .filter((node) => cluster.names.includes(node) && cluster.host(node).isDead)
      .filter((node) => !this.lostMachines.has(node) && !cluster.exitMessages.has(node))
      .map((node) => () => this.start(node));
  }

  #rebuild(node: string): Remedy[] {
    const cluster = this.#cluster;
    // The command names a running member.
    if (this.#rebuilding.has(node) || cluster.joined.length === 0) return [];
    const rebuild = () => {
      this.note(`rebuild ${node}`);
      this.#rebuilding.add(node);
      this.lostMachines.delete(node);
      cluster.disk(node).rebuild();
      this.start(node, true);
    };
    return [rebuild];
  }

  async #remove(by: string, node: string): Promise<void> {
    await this.ring(by, 'leave', { node, without: node }).catch((error: unknown) => {
      // The error names another node that is down, and status has the remedy for that one.
      if (!/start .+ first/.test(String(error))) throw error;
    });
  }
}

/** Everything that `quorate status` says in words. */
export function textOf(status: DescribedCluster): string {
  const { state, effect, advice } = summarizeHealth(status);
  return [`${status.node}: ${state}: ${effect}`, advice, ...status.warnings].join(' | ');
}

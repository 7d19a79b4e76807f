import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DescribedCluster } from '../../src/client/transport/responses.ts';
import type { RingAction, RingChangeParameters } from '../../src/wire/cluster-proto.ts';
import { until } from '../support/processes.ts';
import type { SeededRandom } from '../support/simulated-time.ts';
import type { NemesisCluster } from './nemesis-cluster.ts';
import type { RecordPhase } from './report.ts';

/** An operator action on the ring of a live cluster. */
export type RingStep =
  'join' | 'leave' | 'replace' | 'move' | 'replicas up' | 'replicas down' | 'pause' | 'abort';

/** Grows the cluster from four nodes to six, then removes, replaces and moves owners. */
export const allRingSteps: readonly RingStep[] = [
  'join',
  'join',
  'leave',
  'replace',
  'move',
  'abort',
];

interface Change {
  readonly action: RingAction;
  readonly parameters: Partial<RingChangeParameters>;
  /** Whether a ring with no change in progress shows the result of this change. */
  readonly isApplied: (view: DescribedCluster) => boolean;
}

const changedMsMax = 180_000;
const lookEveryMs = 200;
const tokensMoved = 16;
const replicasUsual = 3;
const replicasRaised = 5;
/** Long enough for several batches of tokens to move if the pause had no effect. */
const pausedMs = 3_000;

/**
 * Changes the ring as an operator would, choosing the affected nodes at random. A fault can hide
 * the outcome of a request, so each retry first checks whether the ring already shows its effect.
 */
export class RingOperator {
  readonly #cluster: NemesisCluster;
  readonly #random: SeededRandom;
  readonly #phase: RecordPhase;
  #newcomers = 0;

  constructor(cluster: NemesisCluster, random: SeededRandom, phase: RecordPhase) {
    this.#cluster = cluster;
    this.#random = random;
    this.#phase = phase;
  }

  /**
   * `pause` is a join that is paused and resumed. `abort` is a join that is rolled back.
   *
   * @returns false if a fault delayed the pause or the abort until the change was over.
   * @throws Error if the change is refused, stalls or has the wrong result.
   */
  async take(step: RingStep): Promise<boolean> {
    if (step === 'pause' || step === 'abort') {
      const isInTime = await (step === 'pause'
        ? this.#phase('paused join', 'operator', () => this.#joinWithPause())
        : this.#phase('aborted join', 'operator', () => this.#joinAndAbort()));
      assert.ok(isInTime || this.#cluster.outages.areExpected, `the ${step} came too late`);
      return isInTime;
    }
    if (step === 'replace') await this.#replace();
    else await this.#phase(step, 'operator', () => this.#carryOut(step));
    return true;
  }

  async #carryOut(step: Exclude<RingStep, 'pause' | 'abort' | 'replace'>): Promise<void> {
    switch (step) {
      case 'join':
        return this.#change(joinOf(await this.#newcomer()));
      case 'leave':
        return this.#leave(await this.#chooseLeaver());
      case 'move':
        return this.#moveAndBack();
      case 'replicas up': {
        const owners = ownersOf(await this.#cluster.describe());
        return this.#change(replicasOf(Math.min(replicasRaised, owners.length)));
      }
      case 'replicas down':
        return this.#change(replicasOf(replicasUsual));
    }
  }

  /** During faults the founders stay, because network faults and `--plain` clients need them. */
  async #chooseLeaver(): Promise<string> {
    const owners = ownersOf(await this.#cluster.describe());
    const { founders, outages } = this.#cluster;
    const newcomers = owners.filter((owner) => !founders.includes(owner));
    return this.#random.pick(
      outages.areExpected && newcomers.length > 0 ? newcomers : owners.slice(1),
    );
  }

  async #leave(node: string): Promise<void> {
    const cluster = this.#cluster;
    // A node that has left cannot be restarted or rebuilt, so its current outage must end first.
    await until(`${node} is healthy`, () => cluster.outages.victim !== node, changedMsMax);
    cluster.dismiss(node);
    const isApplied = (view: DescribedCluster) => view.nodes.every(({ name }) => name !== node);
    await this.#change({ action: 'leave', parameters: { node }, isApplied });
    await cluster.nodes.stopNode(node);
  }

  /** The lost node counts as the one broken node until its replacement has its data. */
  #replace(): Promise<void> {
    const cluster = this.#cluster;
    return cluster.outages.exclusively(async (setVictim) => {
      const replaced = await this.#chooseLeaver();
      setVictim(replaced);
      const lose = async () => {
        await cluster.lose(replaced);
        for (const name of cluster.names) await cluster.nodes.untilSeen(name, replaced, 'down');
      };
      await this.#phase('kill for good', 'fault', lose, replaced);
      await this.#phase('replace', 'operator', async () => {
        const node = await this.#newcomer({ isExclusive: true });
        await this.#change({ ...joinOf(node), action: 'replace', parameters: { node, replaced } });
      });
    });
  }

  async #moveAndBack(): Promise<void> {
    const view = await this.#cluster.describe();
    const [from = '', ...others] = ownersOf(view);
    const owned = view.tokenRanges.find(({ preferenceList: [owner] }) => owner === from);
    const { first = 0, last: end = 0 } = owned ?? {};
    const last = Math.min(end, first + tokensMoved - 1);
    await this.#change(moveOf(first, last, this.#random.pick(others)));
    await this.#change(moveOf(first, last, from));
  }

  async #joinWithPause(): Promise<boolean> {
    const change = joinOf(await this.#newcomer());
    await this.#begin(change);
    const paused = await this.#control('pause', ({ isPaused }) => isPaused);
    if (paused !== undefined) {
      await sleep(pausedMs);
      const waiting = paused.tokensLeft - paused.tokensJoint;
      const { tokensLeft = 0, tokensJoint = 0 } = (await this.#cluster.describe()).ringChange ?? {};
      assert.equal(tokensLeft - tokensJoint, waiting, 'tokens began to move during the pause');
      await this.#control('resume', ({ isPaused }) => !isPaused);
    }
    await this.#finish(change);
    return paused !== undefined && paused.tokensLeft > paused.tokensJoint;
  }

  async #joinAndAbort(): Promise<boolean> {
    const node = await this.#newcomer();
    await this.#begin(joinOf(node));
    await this.#until('some tokens have moved', (change) => {
      return change === undefined || change.tokensLeft < change.tokensTotal;
    });
    const aborted = await this.#control('abort', ({ isAborted }) => isAborted);
    await this.#until('all is as before', (change) => change === undefined);
    if (!ownersOf(await this.#cluster.describe()).includes(node)) return true;
    assert.ok(aborted === undefined, `${node} owns tokens although its join was aborted`);
    await this.#leave(node);
    return false;
  }

  /** Returns the node that an aborted join left without tokens, or starts one with a new name. */
  async #newcomer({ isExclusive = false } = {}): Promise<string> {
    const cluster = this.#cluster;
    const owners = ownersOf(await cluster.describe());
    const spare = cluster.names.find((name) => !owners.includes(name));
    if (spare !== undefined) return spare;
    const name = `newcomer${this.#newcomers++}`;
    // A node exits if its seed fails while it joins.
    await (isExclusive
      ? cluster.join(name)
      : cluster.outages.exclusively(() => cluster.join(name)));
    return name;
  }

  async #change(change: Change): Promise<void> {
    await this.#begin(change);
    await this.#finish(change);
  }

  #begin({ action, parameters, isApplied }: Change): Promise<void> {
    const cluster = this.#cluster;
    return cluster.outages.retry(async () => {
      const view = await cluster.describe();
      if (view.ringChange !== undefined || isApplied(view)) return;
      const client = cluster.client(cluster.nextHealthy());
      const { planId } = await client.changeRing(action, parameters);
      cluster.noteRingEpoch((await client.changeRing(action, { ...parameters, planId })).ringEpoch);
    });
  }

  async #finish({ action, isApplied }: Change): Promise<void> {
    await this.#until(`${action} is over`, (change) => change === undefined);
    assert.ok(isApplied(await this.#cluster.describe()), `${action} ended without its effect`);
  }

  /** @returns the change once it shows the action's effect, or `undefined` if it is over. */
  async #control(
    action: 'pause' | 'resume' | 'abort',
    hasEffect: (change: NonNullable<DescribedCluster['ringChange']>) => boolean,
  ): Promise<DescribedCluster['ringChange']> {
    const cluster = this.#cluster;
    await cluster.outages.retry(async () => {
      const { ringChange } = await cluster.describe();
      if (ringChange === undefined || hasEffect(ringChange)) return;
      const { ringEpoch } = await cluster.client(cluster.nextHealthy()).changeRing(action);
      cluster.noteRingEpoch(ringEpoch);
    });
    const { ringChange } = await cluster.describe();
    assert.ok(ringChange === undefined || hasEffect(ringChange), `${action} had no effect`);
    return ringChange;
  }

  /** Polls until the ring change status satisfies `holds`. */
  #until(what: string, holds: (change: DescribedCluster['ringChange']) => boolean): Promise<void> {
    let change: DescribedCluster['ringChange'];
    const look = async () => {
      await sleep(lookEveryMs);
      change = (await this.#cluster.describe()).ringChange;
      return holds(change);
    };
    return until(() => `${what}: ${JSON.stringify(change)}`, look, changedMsMax);
  }
}

function ownersOf({ nodes }: DescribedCluster): readonly string[] {
  return nodes.filter(({ tokensOwned }) => tokensOwned > 0).map(({ name }) => name);
}

function joinOf(node: string): Change {
  return {
    action: 'join',
    parameters: { node },
    isApplied: (view) => ownersOf(view).includes(node),
  };
}

function moveOf(first: number, last: number, node: string): Change {
  const isApplied = ({ tokenRanges }: DescribedCluster) =>
    tokenRanges
      .filter((range) => range.first <= last && range.last >= first)
      .every(({ preferenceList: [owner] }) => owner === node);
  return { action: 'move', parameters: { first, last, node }, isApplied };
}

function replicasOf(replicationFactor: number): Change {
  const isApplied = (view: DescribedCluster) =>
    view.tokenRanges.every(({ preferenceList }) => preferenceList.length === replicationFactor);
  return {
    action: 'replicas',
    parameters: { replicationFactor },
    isApplied,
  };
}

import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeClient } from '../../src/client/transport/node-client.ts';
import type { ClusterAnswer } from '../../src/client/transport/responses.ts';
import type { RingAction, RingChangeParameters } from '../../src/wire/cluster-proto.ts';
import { until } from '../support/processes.ts';
import type { SeededRandom } from '../support/simulated-time.ts';
import type { NemesisCluster } from './nemesis-cluster.ts';
import type { Cause } from './report.ts';

/** An operator action on the ring of a live cluster. */
export type RingStep = 'join' | 'leave' | 'replace' | 'move' | 'abort';

/** Grows the cluster from four nodes to six, then runs every other kind of change. */
export const allRingSteps: readonly RingStep[] = [
  'join',
  'join',
  'leave',
  'replace',
  'move',
  'abort',
];

/** Runs an action and records its time span. */
type Phase = (kind: string, cause: Cause, run: () => Promise<void>) => Promise<void>;

const changedMsMax = 180_000;
const lookEveryMs = 200;
const tokensMoved = 16;

/** Changes the ring as an operator would, choosing the affected nodes at random. */
export class RingOperator {
  readonly #cluster: NemesisCluster;
  readonly #random: SeededRandom;
  readonly #phase: Phase;
  readonly #client: NodeClient;
  #newcomers = 0;

  constructor(cluster: NemesisCluster, random: SeededRandom, phase: Phase) {
    this.#cluster = cluster;
    this.#random = random;
    this.#phase = phase;
    this.#client = cluster.nodes.client(cluster.names[0] ?? '');
  }

  async take(step: RingStep): Promise<void> {
    const { nodes } = await this.#describe();
    const owners = nodes.filter(({ tokensOwned }) => tokensOwned > 0).map(({ name }) => name);
    // The first node serves the admin requests, so it is never the victim.
    const [first = '', ...others] = owners;
    const victim = this.#random.pick(others);
    switch (step) {
      case 'join':
        return this.#phase(step, 'operator', async () => {
          await this.#change('join', { node: await this.#newcomer() });
        });
      case 'leave':
        return this.#phase(step, 'operator', async () => {
          await this.#change('leave', { node: victim });
          await this.#cluster.retire(victim);
        });
      case 'replace':
        await this.#phase('kill for good', 'fault', async () => {
          await this.#cluster.lose(victim);
          await this.#cluster.nodes.untilSeen(first, victim, 'down');
        });
        return this.#phase(step, 'operator', async () => {
          await this.#change('replace', { node: await this.#newcomer(), replaced: victim });
        });
      case 'move':
        return this.#phase('move there and back', 'operator', () =>
          this.#moveAndBack(first, victim),
        );
      case 'abort':
        return this.#phase('aborted join', 'operator', () => this.#joinAndAbort());
    }
  }

  async #moveAndBack(from: string, to: string): Promise<void> {
    const { tokenRanges } = await this.#describe();
    const owned = tokenRanges.find(({ preferenceList: [owner] }) => owner === from);
    const { first = 0, last = 0 } = owned ?? {};
    const range = { first, last: Math.min(last, first + tokensMoved - 1) };
    await this.#change('move', { ...range, node: to });
    await this.#change('move', { ...range, node: from });
  }

  async #joinAndAbort(): Promise<void> {
    const node = await this.#newcomer();
    await this.#begin('join', { node });
    await this.#until('some tokens have moved', (change) => {
      return change !== undefined && change.tokensLeft < change.tokensTotal;
    });
    await this.#client.changeRing('abort');
    await this.#until('all is as before', (change) => change === undefined);
    const { nodes } = await this.#describe();
    if (nodes.some(({ name, tokensOwned }) => name === node && tokensOwned > 0)) {
      throw new Error(`${node} owns tokens although its join was aborted`);
    }
  }

  #describe(): Promise<ClusterAnswer> {
    return this.#client.describeCluster();
  }

  /** Starts a node with a new name. */
  async #newcomer(): Promise<string> {
    const name = `newcomer${this.#newcomers++}`;
    await this.#cluster.join(name);
    return name;
  }

  async #change(action: RingAction, wish: Partial<RingChangeParameters>): Promise<void> {
    await this.#begin(action, wish);
    await this.#until(`${action} is over`, (change) => change === undefined);
  }

  async #begin(action: RingAction, wish: Partial<RingChangeParameters>): Promise<void> {
    const { planId } = await this.#client.changeRing(action, wish);
    await this.#client.changeRing(action, { ...wish, planId });
  }

  /** Polls until the ring change status satisfies `holds`. */
  #until(what: string, holds: (change: ClusterAnswer['ringChange']) => boolean): Promise<void> {
    const look = async () => {
      await sleep(lookEveryMs);
      return holds((await this.#describe()).ringChange);
    };
    return until(what, look, changedMsMax);
  }
}

/**
 * Overload control for one node: sends, holds or refuses each call according to its deadline.
 *
 * A burst is held back in a `Lane`. A write that times out there was not applied, whereas one that times
 * out on the node has an unknown outcome, and any late call wastes the node's capacity. Each class of
 * calls has its own lane, so that a bulk job or writes that wait for a failed replica cannot delay the
 * renewal of a lock.
 *
 * Sustained overload is refused: a call fails at once if the calls ahead of it would use more than half
 * of its remaining time, estimated from their number and the node's response rate. That margin lets the
 * node slow to half its speed. The rate reflects capacity only while the node is saturated, and as in
 * CoDel (Nichols and Jacobson 2012), a persistent queueing delay is the evidence of saturation.
 */
import type { OutgoingRequest } from '../../wire/codecs/outgoing-request.ts';
import type { CallAttempt } from './call-attempt.ts';
import { Lane, type LaneInit } from './lane.ts';
import { needsAllReplicas } from './retry-policy.ts';

/** Dependencies of a `NodeGate`. */
export interface NodeGateInit extends LaneInit {
  /** The number of calls that have passed the gate and have no response, including abandoned ones. */
  readonly passed: () => number;
}

/** A read that times out leaves nothing unknown, so a burst of reads may fill the pipeline. */
const readsInitial = 2_048;
const writesInitial = 256;
const waitFractionMax = 1 / 2;
/** Fewer calls are too coarse a sample. This many keep the error near 25%. */
const sampleCallsMin = 16;
/** With this many calls outstanding, a gradual estimate would admit too many more. */
const manyCalls = 512;
/** Spans several response batches, which a busy node sends every 10 to 50 ms. */
const sampleMsMin = 100;
/** EWMA weight of the rate: follows a lasting change within a second but smooths out a short stall. */
const weight = 1 / 4;

/** The gate that every call to one node passes. */
export class NodeGate {
  readonly #init: NodeGateInit;
  /** In the order of {@link laneOf}. */
  readonly #lanes: readonly Lane[];
  /** The latency that all recent calls had, including their time in a lane. */
  #recentWaitMs = 0;
  #responsesPerMs: number | undefined;
  /** Start of the current rate sample. */
  #sinceMs: number | undefined;
  #responses = 0;

  constructor(init: NodeGateInit) {
    this.#init = init;
    const writes = Array.from({ length: 7 }, () => new Lane(init, writesInitial));
    this.#lanes = [new Lane(init, readsInitial), ...writes];
  }

  /** The number of calls without a response, including held and abandoned ones. */
  get outstanding(): number {
    let count = this.#init.passed();
    for (const { held } of this.#lanes) count += held;
    return count;
  }

  /** Estimated time to complete the outstanding calls; 0 until the response rate is known. */
  get waitMs(): number {
    return this.#responsesPerMs === undefined ? 0 : this.outstanding / this.#responsesPerMs;
  }

  /** Whether a call with `withinMs` left should be refused. */
  isTooBusyFor(withinMs: number): boolean {
    const waitMsMax = withinMs * waitFractionMax;
    // Saturation must be detected well before the wait reaches its limit.
    if (this.#recentWaitMs - this.#init.roundTripMs() <= waitMsMax / 2) return false;
    return this.outstanding >= sampleCallsMin && this.waitMs > waitMsMax;
  }

  /** Sends or holds a call. The caller must release it from its lane when the attempt ends. */
  add(attempt: CallAttempt): void {
    if (this.outstanding === 0) this.#reset();
    this.#lanes[laneOf(attempt.outgoing)]?.add(attempt);
  }

  /** Removes and returns the calls that are held back. */
  takeHeld(): readonly CallAttempt[] {
    return this.#lanes.flatMap((lane) => lane.takeHeld());
  }

  /**
   * Records how long some calls waited for their responses, or until they were abandoned. A queue delays
   * every call and a distant replica only some, so the estimate falls at once but rises gradually.
   */
  noteWait(calls: number, waitedMs: number): void {
    const isGradual = waitedMs > this.#recentWaitMs && this.outstanding < manyCalls;
    this.#recentWaitMs +=
      (waitedMs - this.#recentWaitMs) * (isGradual ? Math.min(calls / sampleCallsMin, 1) : 1);
  }

  /** Records a batch of responses, including those to abandoned calls. */
  noteResponses(count: number, nowMs: number): void {
    if (this.outstanding < sampleCallsMin) return this.#reset();
    if (this.#sinceMs !== undefined) {
      this.#responses += count;
      const elapsedMs = nowMs - this.#sinceMs;
      if (elapsedMs < sampleMsMin || this.#responses < sampleCallsMin) return;
      const perMs = this.#responses / elapsedMs;
      const before = this.#responsesPerMs ?? perMs;
      this.#responsesPerMs = before + (perMs - before) * weight;
    }
    this.#sinceMs = nowMs;
    this.#responses = 0;
  }

  /** Discards the estimates, which hold only while there is a backlog. */
  #reset(): void {
    this.#recentWaitMs = 0;
    this.#responsesPerMs = undefined;
    this.#sinceMs = undefined;
  }
}

function laneOf({ kind, conditional, level, transaction }: OutgoingRequest): number {
  if (transaction !== undefined) return 7;
  if (kind === 'get') return 0;
  const condition = conditional === undefined ? 1 : conditional.version === undefined ? 2 : 3;
  return condition + (needsAllReplicas(level) ? 3 : 0);
}

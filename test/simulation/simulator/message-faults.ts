/**
 * Faults of single requests and replies, including a node's own, and faults of a node just after it has sent
 * or received one. Faults of whole links and nodes almost never hit consecutive messages of one call.
 *
 * Each phase of a seed draws its own rules, and omits most combinations of message and fault (swarm testing).
 */
import { QuorateError } from '../../../src/base/quorate-error.ts';
import type { Engine } from '../../../src/server/node/engine.ts';
import { peerOperations } from '../../../src/server/peers/codecs/peer-operations.ts';
import type { ReplicaClient } from '../../../src/server/protocol/ports.ts';
import {
  failedReply,
  type ReplicaReply,
  type ReplicaRequest,
} from '../../../src/server/protocol/replica-messages.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import type { SeededRandom, SimulatedHost } from '../../support/simulated-time.ts';
import { type Fault, type FaultKind, type Faults, tablesStall } from './faults.ts';
import type { Profile } from './profile.ts';

type Operation = ReplicaRequest['operation'];
type Mishap = 'lose-request' | 'lose-reply' | 'delay-request' | 'delay-reply';

const writes: readonly Operation[] = ['prepare', 'accept', 'replicate', 'store'];
const reads: readonly Operation[] = ['read-value', 'read-version', 'query-clock', 'read-slice'];
const ringSteps: readonly Operation[] = [
  'promise-ring',
  'accept-ring',
  'list-proposals',
  'read-bootstrapped',
];
const gcSteps: readonly Operation[] = ['gc-open', 'gc-settle', 'gc-prepare', 'gc-commit'];
const intentSteps: readonly Operation[] = ['intend', 'withdraw', 'list-intents'];
/** The dense mode has no imports or traffic samples. */
const allOperations = (Object.keys(peerOperations) as readonly Operation[]).filter(
  (operation) => !/-batch$|-sample$/.test(operation),
);
const mishaps: readonly Mishap[] = ['lose-request', 'lose-reply', 'delay-request', 'delay-reply'];

/** The longest delay of a message, and the longest fault that one triggers. */
export const faultMsMax = 1_000;

/** What happens to a share of the messages of some kinds. */
export interface MessageRule {
  readonly operations: readonly Operation[];
  /** `own` are a node's requests to itself. `to one` and `between two` choose their replicas again now and then. */
  readonly links: 'peers' | 'own' | 'to one' | 'between two';
  readonly chance: number;
  readonly effect: Mishap | NodeFault;
}

/** A fault of the node that has just sent or received a message. */
interface NodeFault {
  readonly kind: FaultKind;
  readonly after: 'request' | 'reply';
  readonly victim: 'coordinator' | 'replica';
  readonly countMax: number;
  readonly durationMsMin?: number;
  /** Random by default; see {@link Fault.detail}. */
  readonly detail?: number;
}

/** Draws the rules of one phase. Their faults of nodes are of the profile's kinds. */
export function planRules(random: SeededRandom, profile: Profile): MessageRule[] {
  const { faultKinds, gcAgeMs, transactors } = profile;
  const sent = allOperations
    .filter((each) => gcAgeMs !== undefined || !each.startsWith('gc-'))
    .filter((each) => transactors !== undefined || !intentSteps.includes(each));
  // Messages other than writes, reads and intents are rare, so each phase draws rules for only 30% of their kinds.
  const operations = sent.filter(
    (each) => [...writes, ...reads, 'intend'].includes(each) || random.fraction() < 0.3,
  );
  // A transaction needs several times as many messages to succeed as a single call.
  const chances = profile.hasTransactions ? [0.03, 0.1, 0.3] : [0.1, 0.3, 0.6];
  const drawSingle = (links: MessageRule['links'], share: number) =>
    operations.flatMap((operation) =>
      mishaps.flatMap((effect): MessageRule[] => {
        const chance = random.pick(chances);
        return random.fraction() < share
          ? [{ operations: [operation], links, chance, effect }]
          : [];
      }),
    );
  const single = [
    ...drawSingle('peers', random.pick([0.25, 0.5, 0.75])),
    ...drawSingle('own', random.pick([0, 0.1, 0.3])),
  ];
  // A replica that misses most messages makes the others depend on each other.
  const lossyLinks = Array.from({ length: random.pick([0, 1, 1, 1]) }, (): MessageRule => {
    const links = random.pick(['to one', 'between two'] as const);
    const lost = random.pick([writes, writes, operations]);
    return { operations: lost, links, chance: 0.97, effect: 'lose-request' };
  });
  const ofNodes = Array.from({ length: random.below(6) }, (): MessageRule => {
    const kind = random.pick(faultKinds);
    // The guarantees cover the loss of one disk.
    const countMax = { 'lose-disk': 1, ring: 2 }[kind as string] ?? random.pick([2, 8, 16]);
    const after = random.pick(['request', 'reply', 'reply'] as const);
    const victim = random.pick(['coordinator', 'replica', 'replica'] as const);
    const effect = { kind, after, victim, countMax };
    const triggers = random.pick([[random.pick(writes)], [random.pick(operations)], writes]);
    return { operations: triggers, links: 'peers', chance: random.pick([0.05, 0.2, 0.5]), effect };
  });
  return [...ofNodes, ...lossyLinks, ...single, ...planStepRules(random, profile)];
}

/** Ring changes and GC rounds send too few messages for the other rules to hit a node between their steps. */
function planStepRules(
  random: SeededRandom,
  { faultKinds, gcAgeMs, quietKeys }: Profile,
): MessageRule[] {
  if (quietKeys === undefined) return [];
  const draw = (
    operations: readonly Operation[],
    kind: FaultKind,
    countMax: number,
  ): MessageRule => {
    const after = random.pick(['request', 'reply'] as const);
    const victim = random.pick(['coordinator', 'replica', 'replica'] as const);
    // A stall must outlast the next step.
    const effect = {
      kind,
      after,
      victim,
      countMax,
      ...(kind === 'stall' && { durationMsMin: 400, detail: tablesStall }),
    };
    return { operations, links: 'peers', chance: 0.4, effect };
  };
  const ofRing = [
    draw(writes, 'ring', 1),
    draw(['accept-ring'], 'stall', 8),
    draw([random.pick(ringSteps)], random.pick(['kill', 'ring', 'cut'] as const), 2),
  ];
  const ofGc = [
    draw(['accept'], 'kill', 2),
    draw([random.pick(gcSteps)], random.pick(['kill', 'kill', 'stall', 'cut'] as const), 2),
  ];
  return [...(faultKinds.includes('ring') ? ofRing : []), ...(gcAgeMs === undefined ? [] : ofGc)];
}

/** Describes a rule in the form in which a report lists faults. */
export function faultOf(
  { operations: kinds, links, chance, effect }: MessageRule,
  phase: number,
): Fault {
  const name =
    typeof effect === 'string'
      ? effect
      : `${effect.kind} ${effect.victim} after the ${effect.after}`;
  const rule = `in phase ${phase}, ${name} of ${kinds.join(', ')} (${links}, ${100 * chance}%)`;
  return { kind: 'slow', rule, atMs: 0, node: '', other: '', durationMs: 0, detail: 0 };
}

/** Applies rules to the requests of every node that starts after its construction. */
export class MessageFaults {
  /** For how long after a restart the rounds of Paxos repair fail, so that keys stay in doubt until GC resumes. */
  doubtMs = 0;
  /** When a node last started with an unfinished rebuild. */
  rebuildStartMs: number | undefined;
  readonly #cluster: SimulatedCluster;
  readonly #faults: Faults;
  readonly #random: SeededRandom;
  readonly #rules = new Map<Operation, readonly MessageRule[]>();
  readonly #counts = new Map<NodeFault, number>();
  #isActive = false;
  #isDiskLost = false;
  #chosen: readonly string[] = [];

  constructor(cluster: SimulatedCluster, faults: Faults, random: SeededRandom) {
    this.#cluster = cluster;
    this.#faults = faults;
    this.#random = random;
    cluster.onEngine = (engine, host) => this.#intercept(engine, host);
  }

  /** Replaces the rules. Without any, messages pass unchanged. */
  apply(rules: readonly MessageRule[]): void {
    this.#isActive = rules.length > 0;
    for (const operation of allOperations)
      this.#rules.set(
        operation,
        rules.filter((rule) => rule.operations.includes(operation)),
      );
  }

  /** Now and then, chooses the replicas of the lossy links again. */
  noteCall(key: Uint8Array): void {
    if (!this.#isActive || (this.#chosen.length > 0 && this.#random.fraction() >= 0.05)) return;
    const replicas = [...this.#cluster.replicasOf(key)];
    this.#chosen = [0, 1].flatMap(() => replicas.splice(this.#random.below(replicas.length), 1));
  }

  #intercept({ context, parts }: Engine, host: SimulatedHost): void {
    const { coordinator, rebuild, replicas } = parts;
    const complete = coordinator.completePaxosRound.bind(coordinator);
    const failsUntilMs = this.#isActive ? host.monotonicMs() + this.doubtMs : 0;
    coordinator.completePaxosRound = (key) =>
      host.monotonicMs() < failsUntilMs
        ? Promise.reject(new QuorateError('WRITE_TIMEOUT'))
        : complete(key);
    if (rebuild !== undefined) this.rebuildStartMs = this.#cluster.time.nowMs;
    const clientOf = replicas.clientOf.bind(replicas);
    replicas.clientOf = (node) =>
      this.#isActive ? this.#faulty(clientOf(node), host, context.node, node) : clientOf(node);
  }

  #faulty(client: ReplicaClient, host: SimulatedHost, from: string, to: string): ReplicaClient {
    const after = (isLate: boolean, next: () => void) =>
      isLate ? void host.schedule(this.#drawMs(1), next) : next();
    return {
      hasCapacity: (bytes) => client.hasCapacity(bytes),
      send: (request, deadlineMs, onReply, urgency) => {
        const effects = this.#effectsOn(request, from, to);
        if (effects.length === 0) return client.send(request, deadlineMs, onReply, urgency);
        if (effects.includes('lose-request'))
          return void host.schedule(1, () => onReply(failedReply));
        const onFaultyReply = (reply: ReplicaReply) => {
          this.#inject(effects, 'reply', from, to);
          const heard = effects.includes('lose-reply') ? failedReply : reply;
          after(effects.includes('delay-reply'), () => onReply(heard));
        };
        after(effects.includes('delay-request'), () => {
          client.send(request, deadlineMs, onFaultyReply, urgency);
          this.#inject(effects, 'request', from, to);
        });
      },
    };
  }

  #effectsOn({ operation }: ReplicaRequest, from: string, to: string): MessageRule['effect'][] {
    const chosen = this.#chosen;
    const applies = {
      peers: from !== to,
      own: from === to,
      'to one': from !== to && to === chosen[0],
      'between two': from !== to && chosen.includes(from) && chosen.includes(to),
    };
    return (this.#rules.get(operation) ?? [])
      .filter(({ links, chance }) => applies[links] && this.#random.fraction() < chance)
      .map(({ effect }) => effect);
  }

  #inject(effects: MessageRule['effect'][], moment: NodeFault['after'], from: string, to: string) {
    for (const effect of effects) {
      if (typeof effect === 'string' || effect.after !== moment || !this.#isActive) continue;
      const { kind, victim, countMax, durationMsMin = 10 } = effect;
      const count = this.#counts.get(effect) ?? 0;
      if (count >= countMax || (kind === 'lose-disk' && this.#isDiskLost)) continue;
      this.#counts.set(effect, count + 1);
      if (kind === 'lose-disk') this.#isDiskLost = true;
      const [node, other] = victim === 'replica' ? [to, from] : [from, to];
      const [durationMs, detail] = [
        this.#drawMs(durationMsMin),
        effect.detail ?? this.#random.fraction(),
      ];
      // A request needs a moment to leave its node and arrive.
      const atMs = moment === 'request' ? this.#random.below(5) : 0;
      this.#faults.schedule([{ kind, node, other, atMs, durationMs, detail }]);
    }
  }

  /** Log-uniform. */
  #drawMs(minimumMs: number): number {
    return minimumMs * (faultMsMax / minimumMs) ** this.#random.fraction();
  }
}

import { QuorateError } from '../../base/quorate-error.ts';
import type { Seed } from '../../client/routing/seeds.ts';
import { type Credentials, credentialsOf } from '../../client/transport/credentials.ts';
import type { ConsistencyLevel } from '../../model/choices.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { formatHostPort } from '../../server/config/replicas-file.ts';
import type { Settings } from '../../server/config/settings.ts';
import {
  type CoordinatorSelector,
  nameOf,
  type OnMoved,
} from '../framework/coordinator-selector.ts';
import type { AskArgs, NodeAction, Session } from '../framework/session.ts';
import { describeMove, givenTarget } from '../framework/target.ts';

/**
 * What a console gives its commands: a level, and one coordinator to which it stays connected.
 * The coordinator changes only by `use`, or when it fails and other nodes were named too.
 */
export interface ConsoleSessionComponents {
  readonly open: (target: string, onMoved: OnMoved) => CoordinatorSelector;
  /** Who types, to other nodes as well. */
  readonly credentials: Credentials;
  /** Receives all output, and the calls of lines that name another target. */
  readonly commandLine: Session;
  /** Flag values that apply to every line. */
  readonly settings?: Settings;
}

const connectMsMax = 2_000;
/** How long an interrupted command may take to end, as a watch does. */
const endMsMax = 50;

/** What the prompt shows until it is clear which node of the target is the coordinator. */
function placeOf(target: string): string {
  return target.includes(',') ? 'no node yet' : target;
}

export class ConsoleSession implements Session {
  readonly isConsole = true;
  level: ConsistencyLevel = 'QUORUM';
  isExplaining = false;
  /** Whether the coordinator answered the last time it was asked. */
  isConnected = false;
  /** Set by `exit`. */
  isOver = false;
  /** Announces that the coordinator has changed. */
  notify: (sentence: string) => void;
  /**
   * Waits until there is room for a line of a listing; settles with whether the reader wants it.
   */
  makeRoom: (line: string) => Promise<boolean> = async () => true;
  readonly #components: ConsoleSessionComponents;
  #coordinator: CoordinatorSelector;
  #interruption = new AbortController();
  #address: string;
  #node: string | undefined;
  /** Whether the coordinator has said who it is. */
  #isMet = false;
  #addresses: ReadonlyMap<string, string> = new Map();

  /** @param target as `--server` takes it. */
  constructor(components: ConsoleSessionComponents, target: string) {
    this.#components = components;
    this.notify = (sentence) => this.say(sentence);
    this.#address = placeOf(target);
    this.#coordinator = components.open(target, this.#onMoved);
  }

  /** Shows the coordinator and the level: `replica0@127.0.0.1:9090 [QUORUM]> `. */
  get prompt(): string {
    const node = this.#node === undefined ? '' : `${this.#node}@`;
    return `${node}${this.#address} [${this.level}]> `;
  }

  /** The coordinator's name and address, as far as known. */
  get coordinator(): string {
    return nameOf({
      address: this.#address,
      ...(this.#node !== undefined && { name: this.#node }),
    });
  }

  /** Whether another node takes over when the coordinator fails. */
  get isMoving(): boolean {
    return this.#coordinator.isOneOfMany;
  }

  /** The addresses, by name, of the nodes that the coordinator has named. */
  get nodes(): ReadonlyMap<string, string> {
    return this.#addresses;
  }

  /** The settings for lines that do not say otherwise. */
  get settings(): Settings {
    const credentials = credentialsOf(this.#components.credentials);
    return {
      ...this.#components.settings,
      consistency: this.level,
      explain: String(this.isExplaining),
      ...credentials,
    };
  }

  /** Connects to the coordinator and asks who it is. @returns the problem if it does not answer. */
  async meet(): Promise<QuorateError | undefined> {
    try {
      const client = await this.#coordinator.connect(connectMsMax);
      if (!this.#isMet) {
        const { node, nodes } = await client.describeCluster();
        this.#node = node;
        this.#isMet = true;
        this.#addresses = new Map(nodes.map((each) => [each.name, formatHostPort(each)]));
      }
      this.isConnected = true;
      return undefined;
    } catch (error: unknown) {
      this.isConnected = false;
      return QuorateError.from(error);
    }
  }

  /** Switches to another coordinator, and stays with it if only one node is named. */
  async use(target: string): Promise<void> {
    this.#address = placeOf(target);
    this.#node = undefined;
    this.#coordinator.close();
    this.#coordinator = this.#components.open(target, this.#onMoved);
    const problem = await this.meet();
    if (problem !== undefined) throw problem;
  }

  get interruption(): AbortSignal {
    return this.#interruption.signal;
  }

  /** Interrupts the running command. */
  interrupt(): void {
    const message = 'interrupted; a write that was already on its way may have been applied.';
    this.#interruption.abort(new QuorateError('CANCELLED', {}, message));
  }

  /** Settles when a command does, or with an error if it is interrupted and does not end by itself. */
  run<Result>(command: () => Promise<Result>): Promise<Result> {
    const interruption = new AbortController();
    this.#interruption = interruption;
    return new Promise((resolve, reject) => {
      interruption.signal.addEventListener('abort', () => {
        new SystemClock().schedule(endMsMax, () => reject(interruption.signal.reason));
      });
      command().then(resolve, reject);
    });
  }

  close(): void {
    this.#coordinator.close();
  }

  ask<Result>(args: AskArgs, call: NodeAction<Result>): Promise<Result> {
    if (givenTarget(args) !== undefined) return this.#components.commandLine.ask(args, call);
    const { timeout } = args;
    return this.#coordinator.use(timeout, (client) => call(client.within(timeout)));
  }

  async askOne<Result>(args: AskArgs, call: NodeAction<Result>): Promise<Result> {
    if (givenTarget(args) !== undefined) return this.#components.commandLine.askOne(args, call);
    return call((await this.#coordinator.connect(args.timeout)).within(args.timeout));
  }

  async list(lines: AsyncIterable<string>): Promise<boolean> {
    const { interruption } = this;
    for await (const line of lines) {
      if (interruption.aborted || !(await this.makeRoom(line))) return false;
      this.print(line);
    }
    return true;
  }

  print(line: string): void {
    this.#components.commandLine.print(line);
  }

  printBytes(bytes: Uint8Array): void {
    this.#components.commandLine.printBytes(bytes);
  }

  say(line: string): void {
    this.#components.commandLine.say(line);
  }

  readonly #onMoved: OnMoved = (left, to) => {
    const nodes = [...this.#addresses];
    const named = (node: Seed): Seed => {
      const name = node.name ?? nodes.find(([, address]) => address === node.address)?.[0];
      return name === undefined ? node : { ...node, name };
    };
    this.#address = to.address;
    this.#node = named(to).name;
    this.#isMet = false;
    if (left.length === 0) return;
    this.notify(
      describeMove(
        left.map(({ node, error }) => ({ node: named(node), error })),
        named(to),
      ),
    );
  };
}

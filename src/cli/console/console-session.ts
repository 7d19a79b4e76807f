import { isDeepStrictEqual } from 'node:util';
import { QuorateError } from '../../base/quorate-error.ts';
import type { Seed } from '../../client/routing/seeds.ts';
import type { Settings } from '../../config/settings.ts';
import type { ConsistencyLevel } from '../../model/choices.ts';
import { formatHostPort } from '../../model/node-address.ts';
import { sleep } from '../../runtime/clock.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { closedOutput } from '../framework/closed-output.ts';
import {
  type CoordinatorSelector,
  nameOf,
  type OnCoordinatorChange,
} from '../framework/coordinator-selector.ts';
import { usageError } from '../framework/exit-code.ts';
import { type ConnectionArgs, connectionOf } from '../framework/pinned-client.ts';
import type { ClientArgs, NodeAction, Session, SingleNodeArgs } from '../framework/session.ts';
import { describeFailover, givenTarget } from '../framework/target.ts';

/** The dependencies of a console session. */
export interface ConsoleSessionComponents {
  readonly open: (target: string, onMoved: OnCoordinatorChange) => CoordinatorSelector;
  /** Also used by commands that target other nodes. */
  readonly credentials: ConnectionArgs;
  /** Handles all output, and requests from lines that name their own target. */
  readonly commandLine: Session;
}

const connectMsMax = 2_000;
/** Grace period for an interrupted command, such as a watch, to finish cleanly. */
const interruptGraceMs = 50;

/** The address in the prompt until a coordinator has been selected. */
function initialAddress(target: string): string {
  return target.includes(',') ? 'no node yet' : target;
}

/**
 * The state of a console: its consistency level and a persistent connection to one coordinator. The
 * coordinator changes only through `use`, or by failover if the target has several nodes.
 */
export class ConsoleSession {
  level: ConsistencyLevel = 'QUORUM';
  isExplaining = false;
  /** The terminal of the prompt; `undefined` if lines come from a script. */
  terminal: NodeJS.WritableStream | undefined;
  /** Set by `exit`. */
  isOver = false;
  /** Called before each line of a listing to paginate it. Resolves to `false` if the user quits. */
  makeRoom: (line: string) => Promise<boolean> = async () => true;
  /** Node addresses by name, as reported by the coordinator. */
  nodes: ReadonlyMap<string, string> = new Map();
  /** The credentials and the cluster ID with which the console was started. */
  readonly credentials: ReturnType<typeof connectionOf>;
  readonly #components: ConsoleSessionComponents;
  #coordinator: CoordinatorSelector;
  #interruption = new AbortController();
  #address: string;
  #node: string | undefined;
  /** Whether a node of the current target has been selected as coordinator. */
  #isSelected = false;

  /** @param target in the syntax of `--server`. */
  constructor(components: ConsoleSessionComponents, target: string) {
    this.#components = components;
    this.credentials = connectionOf(components.credentials);
    this.#address = initialAddress(target);
    this.#coordinator = components.open(target, this.#onMoved);
  }

  /** Shows the coordinator and the level: `replica0@127.0.0.1:9090 [QUORUM]> `. */
  get prompt(): string {
    const node = this.#node === undefined ? '' : `${this.#node}@`;
    return `${node}${this.#address} [${this.level}]> `;
  }

  /** The coordinator's name and address, as far as known. */
  get coordinator(): string {
    const address = this.#address;
    return nameOf(this.#node === undefined ? { address } : { address, name: this.#node });
  }

  /** Whether another node takes over when the coordinator fails. */
  get isMoving(): boolean {
    return this.#coordinator.hasOtherNodes;
  }

  /** Default flag values for every line. */
  get settings(): Settings {
    return { consistency: this.level, explain: String(this.isExplaining), ...this.credentials };
  }

  /** Connects to the coordinator and identifies it. @returns the error if it is unreachable. */
  async meet(): Promise<QuorateError | undefined> {
    try {
      const { node, nodes } = await this.#coordinator.useOnce(connectMsMax, (client) =>
        client.describeCluster(),
      );
      this.#node = node;
      this.nodes = new Map(nodes.map((each) => [each.name, formatHostPort(each)]));
      return undefined;
    } catch (error: unknown) {
      return QuorateError.from(error);
    }
  }

  /** Switches to another target. The switch holds even if connecting fails. */
  async use(target: string): Promise<void> {
    this.#address = initialAddress(target);
    this.#node = undefined;
    this.#isSelected = false;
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
    const message = 'interrupted; an in-flight write may have been applied.';
    this.#interruption.abort(new QuorateError('CANCELLED', {}, message));
  }

  /** Runs a command. Rejects if it is interrupted and does not finish within the grace period. */
  run<Result>(command: (session: Session) => Promise<Result>): Promise<Result> {
    const interruption = new AbortController();
    this.#interruption = interruption;
    return new Promise((resolve, reject) => {
      interruption.signal.addEventListener('abort', () => {
        new SystemClock().schedule(interruptGraceMs, () => reject(interruption.signal.reason));
      });
      command(this.commandSession(interruption.signal)).then(resolve, reject);
    });
  }

  /** Each command keeps its own signal, because an interrupted command can outlive its line. */
  commandSession(interruption = this.interruption): Session {
    return {
      ...this.#components.commandLine,
      isConsole: true,
      interruption,
      list: (lines) => this.list(lines, interruption),
      ask: (args, call) => this.ask(args, call),
      askOne: (args, call) => this.askOne(args, call),
    };
  }

  close(): void {
    this.#coordinator.close();
  }

  ask<Result>(args: ClientArgs, call: NodeAction<Result>): Promise<Result> {
    if (givenTarget(args) !== undefined) return this.#components.commandLine.ask(args, call);
    this.#checkCredentials(args);
    return this.#coordinator.use(args.timeout, (client) => call(client.within(args.timeout)));
  }

  askOne<Result>(args: SingleNodeArgs, call: NodeAction<Result>): Promise<Result> {
    if (givenTarget(args) !== undefined) return this.#components.commandLine.askOne(args, call);
    this.#checkCredentials(args);
    const intended = args.changesNode && this.#isSelected ? this.#address : undefined;
    return this.#coordinator.useOnce(args.timeout, (client) => {
      if (intended !== undefined && intended !== this.#address) {
        const message = `the command was meant for ${intended}, which cannot be reached: add -s ${intended} to try that node again`;
        throw new QuorateError('NO_COORDINATOR', { mayHaveApplied: false }, message);
      }
      return call(client.within(args.timeout));
    });
  }

  #checkCredentials(args: ClientArgs): void {
    if (isDeepStrictEqual(connectionOf(args), this.credentials)) return;
    throw usageError(
      "this line uses the console's connection: add -s HOST:PORT to apply other credentials or another cluster ID",
    );
  }

  async list(lines: AsyncIterable<string>, interruption = this.interruption): Promise<boolean> {
    for await (const line of lines) {
      if (closedOutput.signal.aborted) break;
      if (interruption.aborted || !(await this.makeRoom(line))) return false;
      this.#components.commandLine.print(line);
    }
    // A failed write is reported in the next turn. Waiting for the reader could deadlock with a parent
    // process that writes the whole script before it reads.
    await sleep(new SystemClock(), 0);
    return !closedOutput.signal.aborted;
  }

  say(line: string): void {
    this.#components.commandLine.say(line);
  }

  readonly #onMoved: OnCoordinatorChange = (failed, to) => {
    const nodes = [...this.nodes];
    const named = (node: Seed): Seed => {
      const name = node.name ?? nodes.find(([, address]) => address === node.address)?.[0];
      return name === undefined ? node : { ...node, name };
    };
    this.#node = named(to).name ?? (to.address === this.#address ? this.#node : undefined);
    this.#address = to.address;
    this.#isSelected = true;
    if (failed.length === 0) return;
    const failures = failed.map(({ node, error }) => ({ node: named(node), error }));
    this.say(describeFailover(failures, named(to)));
  };
}

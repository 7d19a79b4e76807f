import type { NodeClient } from '../../client/transport/node-client.ts';
import type { Warn } from '../../config/source-line.ts';
import { parseTarget } from '../../model/target.ts';
import {
  type CoordinatorSelector,
  nameOf,
  type OnCoordinatorChange,
  openCoordinator,
} from './coordinator-selector.ts';
import { describeFailover, type TargetArgs, targetOf } from './target.ts';
import { type Colour, print, printBytes, say, warningPrefix } from './terminal.ts';

/** A command's access to the cluster and to output, provided by the CLI or a console. */
export interface Session {
  /** Whether the command runs in a console, which owns standard input. */
  readonly isConsole: boolean;
  /** Aborted when the user interrupts a console command. Long-running commands must then stop. */
  readonly interruption: AbortSignal;
  /** Writes a line to stdout. */
  print(line: string): void;
  /** Writes bytes to stdout unchanged. */
  printBytes(bytes: Uint8Array): void;
  /** Writes a diagnostic line to stderr. */
  say(line: string, colour?: Colour): void;
  /**
   * Streams lines to stdout. A console paginates them.
   *
   * @returns `false` if the user stopped the listing, or stdout was closed.
   */
  list(lines: AsyncIterable<string>): Promise<boolean>;
  /** Runs a request, failing over to another node only if it was definitely not applied. */
  ask<Result>(args: ClientArgs, call: NodeAction<Result>): Promise<Result>;
  /**
   * Runs a request on one node without retrying, for node-local data or a stream. The CLI names the
   * node if the target has several.
   */
  askOne<Result>(args: SingleNodeArgs, call: SingleNodeAction<Result>): Promise<Result>;
}

/** Prints warnings through a session. */
export function warnTo(session: Session): Warn {
  return (message) => session.say(warningPrefix + message);
}

/** Turns Ctrl-C into an abort signal, so that the command can finish its output and exit with code 0. */
export function interruptionOf(session: Session): AbortSignal {
  if (session.isConsole) return session.interruption;
  const interruption = new AbortController();
  process.once('SIGINT', () => interruption.abort());
  return interruption.signal;
}

export interface ClientArgs extends TargetArgs {
  /** The request timeout, in milliseconds. */
  readonly timeout: number;
}

export interface SingleNodeArgs extends ClientArgs {
  /** Whether the request changes the node that receives it, so that a console must not fail over. */
  readonly changesNode?: boolean;
}

export type NodeAction<Result> = (client: NodeClient) => Promise<Result>;

/** An action that may also receive the addresses of the target's other nodes. */
type SingleNodeAction<Result> = (
  client: NodeClient,
  otherAddresses?: readonly string[],
) => Promise<Result>;

/** The CLI's session, in which each command opens its own connection. */
export const commandLineSession: Session = {
  isConsole: false,
  // Never aborted: outside a console, Ctrl-C terminates the process.
  interruption: new AbortController().signal,
  print,
  printBytes,
  say,
  list: async (lines) => {
    for await (const line of lines) print(line);
    return true;
  },
  ask: (args, call) =>
    withCoordinator(args, reportFailover, (coordinator) =>
      coordinator.use(args.timeout, (client) => call(client.within(args.timeout))),
    ),
  askOne: (args, call) => {
    const reportNode: OnCoordinatorChange = (failed, to, hasOtherNodes) => {
      if (hasOtherNodes && failed.length === 0) say(`quorate: asking ${nameOf(to)}`);
      else reportFailover(failed, to, hasOtherNodes);
    };
    return withCoordinator(args, reportNode, async (coordinator) => {
      const client = await coordinator.connect(args.timeout);
      return call(client.within(args.timeout), coordinator.otherAddresses);
    });
  },
};

const reportFailover: OnCoordinatorChange = (failed, to) => {
  if (failed.length > 0) say(`quorate: ${describeFailover(failed, to)}`);
};

async function withCoordinator<Result>(
  args: TargetArgs,
  onMoved: OnCoordinatorChange,
  use: (coordinator: CoordinatorSelector) => Promise<Result>,
): Promise<Result> {
  const coordinator = openCoordinator(parseTarget(targetOf(args)), args, onMoved);
  try {
    return await use(coordinator);
  } finally {
    coordinator.close();
  }
}

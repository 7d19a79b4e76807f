import type { NodeClient } from '../../client/transport/node-client.ts';
import { parseTarget } from '../../model/target.ts';
import type { Warn } from '../../server/config/source-line.ts';
import {
  type CoordinatorSelector,
  nameOf,
  type OnMoved,
  openCoordinator,
} from './coordinator-selector.ts';
import { describeMove, type TargetArgs, targetOf } from './target.ts';
import { print, printBytes, say } from './terminal.ts';

/** What a command line or a console gives its commands: nodes to ask, and a place to write to. */
export interface Session {
  /** Whether standard input holds lines with commands. */
  readonly isConsole: boolean;
  /** Aborted when someone interrupts the current command of a console: a long one must then end. */
  readonly interruption: AbortSignal;
  /** Writes data, a line. */
  print(line: string): void;
  /** Writes data unchanged. */
  printBytes(bytes: Uint8Array): void;
  /** Writes a line that is not data, such as a hint or a warning. */
  say(line: string): void;
  /**
   * Writes data as it arrives. A console shows it one screenful at a time.
   *
   * @returns whether the reader wanted all of it.
   */
  list(lines: AsyncIterable<string>): Promise<boolean>;
  /** Calls a node, and moves on to another one if the first certainly did nothing. */
  ask<Result>(args: AskArgs, call: NodeAction<Result>): Promise<Result>;
  /**
   * Calls a single node, for its own data or for a stream, and says which one if it had a choice.
   */
  askOne<Result>(args: AskArgs, call: NodeAction<Result>): Promise<Result>;
}

/** Starts every warning on stderr. */
export const warningPrefix = 'quorate: warning: ';

/** Prints warnings through a session. */
export function warnTo(session: Session): Warn {
  return (message) => session.say(warningPrefix + message);
}

export interface AskArgs extends TargetArgs {
  /** How long to wait, in milliseconds. */
  readonly timeout: number;
}

export type NodeAction<Result> = (client: NodeClient) => Promise<Result>;

/** The command line, on which each command makes its own connection. */
export const commandLineSession: Session = {
  isConsole: false,
  // Here Ctrl-C ends the process.
  interruption: new AbortController().signal,
  print,
  printBytes,
  say,
  list: async (lines) => {
    for await (const line of lines) print(line);
    return true;
  },
  ask: (args, call) =>
    withCoordinator(args, sayMove, (coordinator) =>
      coordinator.use(args.timeout, (client) => call(client.within(args.timeout))),
    ),
  askOne: (args, call) => {
    const sayNode: OnMoved = (left, to, isOneOfMany) => {
      if (isOneOfMany && left.length === 0) say(`quorate: asking ${nameOf(to)}`);
      else sayMove(left, to, isOneOfMany);
    };
    return withCoordinator(args, sayNode, async (coordinator) =>
      call((await coordinator.connect(args.timeout)).within(args.timeout)),
    );
  },
};

const sayMove: OnMoved = (left, to) => {
  if (left.length > 0) say(`quorate: ${describeMove(left, to)}`);
};

async function withCoordinator<Result>(
  args: TargetArgs,
  onMoved: OnMoved,
  use: (coordinator: CoordinatorSelector) => Promise<Result>,
): Promise<Result> {
  const coordinator = openCoordinator(parseTarget(targetOf(args)), args, onMoved);
  try {
    return await use(coordinator);
  } finally {
    coordinator.close();
  }
}

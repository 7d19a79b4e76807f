import { QuorateError } from '../../base/quorate-error.ts';
import { consistencyLevels, parseChoice, parseLevel } from '../../model/choices.ts';
import { entryLines } from '../commands/entries-command.ts';
import { type Command, defineCommand } from '../framework/command.ts';
import { exitCodes, usageError } from '../framework/exit-code.ts';
import { optional, required } from '../framework/flags.ts';
import type { Session } from '../framework/session.ts';
import { readTarget } from '../framework/target.ts';
import type { ConsoleSession } from './console-session.ts';

/** The commands that exist only in the console. */
export function consoleCommands(console: ConsoleSession): readonly Command[] {
  return [
    defineCommand({
      names: ['level'],
      describe: 'Show or set the consistency level',
      positionals: { level: optional(consistencyLevels.join(', '), parseLevel) },
      run: ({ level }, session) => {
        if (level === undefined) session.print(console.level);
        else console.level = level;
        return exitCodes.ok;
      },
    }),
    defineCommand({
      names: ['explain'],
      describe: "Show each replica's response to requests",
      positionals: {
        onOrOff: required('on or off', (text) => parseChoice(text, ['on', 'off'], 'setting')),
      },
      examples: [['$0 explain get 7', 'only for this command']],
      run: ({ onOrOff }) => {
        console.isExplaining = onOrOff === 'on';
        return exitCodes.ok;
      },
    }),
    defineCommand({
      names: ['display'],
      describe: 'List the local records of every node, or of one',
      positionals: { node: optional('the name of a node', String) },
      run: ({ node }, session) => display(console, session, node),
    }),
    defineCommand({
      names: ['use'],
      describe: 'Switch to another coordinator',
      positionals: {
        node: required('node name or host:port; several addresses enable failover', String),
      },
      run: async ({ node }, { interruption }) => {
        // Unlike the prompt, a script does not fetch the node list when it starts.
        if (console.nodes.size === 0 && !node.includes(':')) await console.meet();
        interruption.throwIfAborted();
        const address = console.nodes.get(node);
        if (address === undefined && !node.includes(':')) throw unknownNode(console, node);
        await console.use(address ?? readTarget(node));
        return exitCodes.ok;
      },
    }),
    defineCommand({
      names: ['clear'],
      describe: 'Clear the screen',
      run: () => {
        console.terminal?.write(clearScreen);
        return exitCodes.ok;
      },
    }),
    defineCommand({
      names: ['exit', 'quit'],
      describe: 'Exit the console (or press Ctrl-D)',
      run: () => {
        console.isOver = true;
        return exitCodes.ok;
      },
    }),
  ];
}

/** Moves the cursor to the top left, and erases the display. */
const clearScreen = '\u001b[H\u001b[2J';
const displayTimeoutMs = 5_000;

/** Prints each node's local records. */
async function display(console: ConsoleSession, session: Session, only: string | undefined) {
  // If the coordinator is unreachable, use the last known node list.
  const problem = await console.meet();
  if (problem !== undefined && console.nodes.size === 0) throw problem;
  const shown = [...console.nodes].filter(([name]) => only === undefined || name === only);
  if (shown.length === 0) throw unknownNode(console, only ?? '');
  for (const [name, address] of shown) {
    const node = `${name} at ${address}`;
    const args = {
      ...console.credentials,
      server: address,
      zookeeper: undefined,
      timeout: displayTimeoutMs,
    };
    try {
      const isComplete = await session.askOne(args, (client) => {
        session.print(`${node} holds`);
        return session.list(entryLines(client, 'table'));
      });
      if (!isComplete) break;
    } catch (error: unknown) {
      const { details, message } = QuorateError.from(error);
      session.say(`${node} cannot be reached (${details['reason'] ?? message})`);
    }
  }
  return exitCodes.ok;
}

function unknownNode(console: ConsoleSession, name: string): QuorateError {
  const known = [...console.nodes.keys()].join(', ') || 'not known yet';
  return usageError(`unknown node "${name}": the nodes are ${known}`);
}

import { QuorateError } from '../../base/quorate-error.ts';
import { consistencyLevels, parseChoice, parseLevel } from '../../model/choices.ts';
import { entryLines } from '../commands/entries-command.ts';
import { type Command, defineCommand } from '../framework/command.ts';
import { exitCodes, usageError } from '../framework/exit-code.ts';
import { optional, required } from '../framework/flags.ts';
import { readTarget } from '../framework/target.ts';
import type { ConsoleSession } from './console-session.ts';

/** The commands that only a console has, because they are about the console itself. */
export function consoleCommands(console: ConsoleSession): readonly Command[] {
  return [
    defineCommand({
      names: ['level'],
      describe: 'Show the consistency level, or set it from now on',
      positionals: { level: optional(consistencyLevels.join(', '), parseLevel) },
      run: ({ level }, session) => {
        if (level === undefined) session.print(console.level);
        else console.level = level;
        return exitCodes.ok;
      },
    }),
    defineCommand({
      names: ['explain'],
      describe: 'Show which replicas said what, always or only once',
      positionals: {
        onOrOff: required('on, or off', (text) => parseChoice(text, ['on', 'off'], 'setting')),
      },
      examples: [['$0 explain get 7', 'only for this command']],
      run: ({ onOrOff }) => {
        console.isExplaining = onOrOff === 'on';
        return exitCodes.ok;
      },
    }),
    defineCommand({
      names: ['display'],
      describe: 'List what each node holds, or only one node',
      positionals: { node: optional('the name of a node', String) },
      run: ({ node }) => display(console, node),
    }),
    defineCommand({
      names: ['use'],
      describe: 'Switch to another coordinator',
      positionals: {
        node: required(
          'its name or host:port; if you name several, another takes over when one fails',
          String,
        ),
      },
      run: async ({ node }) => {
        const address = console.nodes.get(node);
        if (address === undefined && !node.includes(':')) throw noNode(console, node);
        await console.use(address ?? readTarget(node));
        return exitCodes.ok;
      },
    }),
    defineCommand({
      names: ['exit', 'quit'],
      describe: 'Leave; so does Ctrl-D',
      run: () => {
        console.isOver = true;
        return exitCodes.ok;
      },
    }),
  ];
}

const displayTimeoutMs = 5_000;

/** Asks each node for its own data, in the order of the ring. */
async function display(console: ConsoleSession, only: string | undefined) {
  // Without its coordinator, the console asks the nodes that it learned about before.
  const problem = await console.meet();
  if (problem !== undefined && console.nodes.size === 0) throw problem;
  const shown = [...console.nodes].filter(([name]) => only === undefined || name === only);
  if (shown.length === 0) throw noNode(console, only ?? '');
  for (const [name, address] of shown) {
    const node = `${name} at ${address}`;
    const args = { server: address, zookeeper: undefined, timeout: displayTimeoutMs };
    try {
      const isWanted = await console.askOne(args, (client) => {
        console.print(`${node} holds`);
        return console.list(entryLines(client, 'table'));
      });
      if (!isWanted) break;
    } catch (error: unknown) {
      const { details, message } = QuorateError.from(error);
      console.say(`${node} cannot be reached (${details['reason'] ?? message})`);
    }
  }
  return exitCodes.ok;
}

function noNode(console: ConsoleSession, name: string): QuorateError {
  const known = [...console.nodes.keys()].join(', ') || 'not known yet';
  return usageError(`there is no node "${name}": the nodes are ${known}`);
}

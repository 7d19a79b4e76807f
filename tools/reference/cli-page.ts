/** Renders the command reference from the definitions that also produce `--help`. */
import { allCommands } from '../../src/cli/all-commands.ts';
import type { Command, Flag } from '../../src/cli/framework/command.ts';
import { usageOf } from '../../src/cli/framework/command-parser.ts';
import { exitCodesHelp } from '../../src/cli/framework/exit-code.ts';
import { kebab, targetFlags } from '../../src/cli/framework/flags.ts';
import { isSettable } from '../../src/cli/framework/setting-rules.ts';
import { environmentName } from '../../src/config/settings.ts';
import { code, fence, headingLink, page, prose, table } from './markdown.ts';

type NamedFlag = readonly [string, Flag];

const connectionFlags: readonly NamedFlag[] = Object.entries(targetFlags);

export function cliPage(): string {
  return page('Commands', 'src/cli', [
    table(
      ['Command', 'Description'],
      allCommands.map(({ names, describe }) => [headingLink(names[0]), describe]),
    ),
    'A flag overrides its environment variable, which overrides the [config file](file-formats.md#config-file). ' +
      'Flags without a variable are accepted only on the command line. `NO_COLOR` disables colored output.',
    exitCodesHelp.join(' '),
    '## Connection flags',
    flagTable(connectionFlags),
    ...allCommands.flatMap(commandSection),
  ]);
}

function commandSection(command: Command): readonly string[] {
  const { describe, positionals, flags, examples, notes } = command;
  const [name, ...aliases] = command.names;
  const connects = connectionFlags.every(([key]) => key in flags);
  const isShared = ([key, flag]: NamedFlag): boolean =>
    connects &&
    connectionFlags.some(([other, shared]) => other === key && shared.describe === flag.describe);
  return [
    `## ${name}`,
    `${code(`quorate ${usageOf(command)}`)}: ${prose(describe)}`,
    aliases.length > 0 ? `Aliases: ${aliases.map(code).join(', ')}.` : '',
    table(
      ['Argument', 'Description'],
      Object.entries(positionals).map(([key, argument]) => [code(kebab(key)), argument.describe]),
    ),
    flagTable(Object.entries(flags).filter((flag) => !isShared(flag))),
    connects ? `Accepts the ${headingLink('connection flags')}.` : '',
    fence('text', typeof notes === 'string' ? notes : notes()),
    fence(
      'sh',
      examples
        .map(([line, meaning]) => `# ${meaning}\n${line.replaceAll('$0', 'quorate')}`)
        .join('\n'),
    ),
  ];
}

function flagTable(flags: readonly NamedFlag[]): string {
  const rows = flags.map(([name, flag]) => {
    const { letter, aliases = [], describe } = flag;
    const spellings = [...new Set([name, ...aliases].map((each) => `--${kebab(each)}`))];
    if (letter !== undefined) spellings.push(`-${letter}`);
    return [
      spellings.map(code).join(', '),
      isSettable(name, flag) ? code(environmentName(kebab(name))) : '',
      describe,
    ];
  });
  return table(['Flag', 'Environment', 'Description'], rows);
}

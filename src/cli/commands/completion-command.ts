import { basename } from 'node:path';
import { parseChoice } from '../../model/choices.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';
import { optional } from '../framework/flags.ts';

const shells = ['bash', 'zsh', 'fish'] as const;

/** `quorate completion`: prints the script that enables tab completion in a shell. */
export const completionCommand = defineCommand({
  names: ['completion'],
  describe: 'Print a shell completion script',
  positionals: {
    shell: optional('bash, zsh or fish [default: $SHELL]', (text) =>
      parseChoice(text, shells, 'supported shell'),
    ),
  },
  examples: [['$0 completion bash >> ~/.bashrc', 'complete commands and flags in new shells']],
  run: async ({ shell }, session) => {
    const { completionScript } = await import('../framework/command-help.ts');
    const loginShell = shells.find((name) => name === basename(process.env['SHELL'] ?? ''));
    session.print(await completionScript(shell ?? loginShell ?? 'bash'));
    return exitCodes.ok;
  },
});

import { benchCommand } from './bench/bench-command.ts';
import { certificatesCommand } from './commands/certificates-command.ts';
import { clientCommands } from './commands/client-commands.ts';
import { clusterCommand } from './commands/cluster-command.ts';
import { compactCommand } from './commands/compact-command.ts';
import { completionCommand } from './commands/completion-command.ts';
import { lockCommand } from './commands/lock-command.ts';
import { migrateCommand } from './commands/migrate-command.ts';
import { replicaCommand } from './commands/replica-command.ts';
import { salvageCommand } from './commands/salvage-command.ts';
import { userCommand } from './commands/user-command.ts';
import { versionCommand } from './commands/version-command.ts';
import { consoleCommand } from './console/console-command.ts';
import type { Command } from './framework/command.ts';

/** Every `quorate` command, in the order of the help text. */
export const allCommands: readonly Command[] = [
  clusterCommand,
  replicaCommand,
  certificatesCommand,
  userCommand,
  ...clientCommands,
  lockCommand,
  compactCommand,
  salvageCommand,
  migrateCommand,
  consoleCommand,
  benchCommand,
  completionCommand,
  versionCommand,
];

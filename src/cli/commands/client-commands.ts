import type { Command } from '../framework/command.ts';
import { entriesCommand } from './entries-command.ts';
import { exportCommand } from './export-command.ts';
import { hintsCommand } from './hints-command.ts';
import { importCommand } from './import-command.ts';
import { locateCommand } from './locate-command.ts';
import { locksCommand } from './locks-command.ts';
import { pingCommand } from './ping-command.ts';
import { ringCommand } from './ring-command.ts';
import { rpcCommand } from './rpc-command.ts';
import { shortCommands } from './short-commands.ts';
import { snapshotCommand } from './snapshot-command.ts';
import { statusCommand } from './status-command.ts';
import { topCommand } from './top-command.ts';
import { transactCommand } from './transact-command.ts';
import { usageCommand } from './usage-command.ts';
import { watchCommand } from './watch-command.ts';

/** The client commands that the CLI and the console share, in help order. */
export const clientCommands: readonly Command[] = [
  ...shortCommands,
  transactCommand,
  watchCommand,
  locksCommand,
  locateCommand,
  statusCommand,
  usageCommand,
  topCommand,
  ringCommand,
  hintsCommand,
  entriesCommand,
  pingCommand,
  snapshotCommand,
  exportCommand,
  importCommand,
  rpcCommand,
];

import type { Command } from '../framework/command.ts';
import { deleteCommand } from './delete-command.ts';
import { entriesCommand } from './entries-command.ts';
import { existsCommand } from './exists-command.ts';
import { expireCommand } from './expire-command.ts';
import { exportCommand } from './export-command.ts';
import { getCommand } from './get-command.ts';
import { hintsCommand } from './hints-command.ts';
import { importCommand } from './import-command.ts';
import { incrementCommand } from './increment-command.ts';
import { listCommand } from './list-command.ts';
import { locateCommand } from './locate-command.ts';
import { locksCommand } from './locks-command.ts';
import { pingCommand } from './ping-command.ts';
import { putCommand } from './put-command.ts';
import { ringCommand } from './ring-command.ts';
import { rpcCommand } from './rpc-command.ts';
import { snapshotCommand } from './snapshot-command.ts';
import { statusCommand } from './status-command.ts';
import { topCommand } from './top-command.ts';
import { ttlCommand } from './ttl-command.ts';
import { usageCommand } from './usage-command.ts';
import { watchCommand } from './watch-command.ts';

/** The client commands that the CLI and the console share, in help order. */
export const clientCommands: readonly Command[] = [
  getCommand,
  putCommand,
  deleteCommand,
  existsCommand,
  incrementCommand,
  ttlCommand,
  expireCommand,
  listCommand,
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

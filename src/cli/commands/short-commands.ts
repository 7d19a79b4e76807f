import type { Command } from '../framework/command.ts';
import { deleteCommand } from './delete-command.ts';
import { existsCommand } from './exists-command.ts';
import { expireCommand } from './expire-command.ts';
import { getCommand } from './get-command.ts';
import { incrementCommand } from './increment-command.ts';
import { listCommand } from './list-command.ts';
import { putCommand } from './put-command.ts';
import { ttlCommand } from './ttl-command.ts';

/** The commands that scripts run in loops, in help order. They start without loading the others. */
export const shortCommands: readonly Command[] = [
  getCommand,
  putCommand,
  deleteCommand,
  existsCommand,
  incrementCommand,
  ttlCommand,
  expireCommand,
  listCommand,
];

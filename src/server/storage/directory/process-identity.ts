import { readdirSync, readFileSync } from 'node:fs';
import { readBootId } from '../../../runtime/machine-clock.ts';

/**
 * Identifies a process despite pid reuse, which is common after a reboot and in containers. On
 * Linux, the boot id and the start time distinguish processes with the same pid.
 */
export interface ProcessIdentity {
  readonly pid: number;
  /** Boot id and start time; empty on platforms that do not expose them. */
  readonly start: string;
}

/** This process. */
export function currentProcess(): ProcessIdentity {
  return { pid: process.pid, start: readStart(process.pid)?.start ?? '' };
}

/** Whether the process, or any of its threads, may still write. */
export function isAlive(identity: ProcessIdentity): boolean {
  return livenessOf(identity) !== 'dead';
}

/** `unknown` means that the pid is in use, possibly by an unrelated process. */
export function livenessOf({ pid, start }: ProcessIdentity): 'alive' | 'dead' | 'unknown' {
  if (!isPresent(pid)) return 'dead';
  if (start === '') return 'unknown';
  const found = readStart(pid);
  if (found === undefined) return isFromEarlierBoot(start) ? 'dead' : 'unknown';
  return found.start === start && !found.isGone ? 'alive' : 'dead';
}

/** The boot id stays readable when `hidepid` hides the processes of other users. */
function isFromEarlierBoot(start: string): boolean {
  try {
    return !start.startsWith(`${readBootId()}/`);
  } catch {
    return false;
  }
}

function isPresent(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error: unknown) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

function readStart(pid: number): { readonly start: string; readonly isGone: boolean } | undefined {
  try {
    const boot = readBootId();
    const text = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The command name is in parentheses and may itself contain spaces and parentheses.
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
    const [state = ''] = fields;
    const startTicks = fields[19] ?? '';
    return { start: `${boot}/${startTicks}`, isGone: 'ZX'.includes(state) && !hasThreads(pid) };
  } catch {
    return undefined;
  }
}

/** A zombie process may still have a thread that is finishing a write. */
function hasThreads(pid: number): boolean {
  try {
    return readdirSync(`/proc/${pid}/task`).length > 1;
  } catch {
    return false;
  }
}

import { readFileSync } from 'node:fs';
import type { Uptime } from './clock.ts';
import { SystemClock } from './system-clock.ts';

/** The system clock of a node, which can also measure time across restarts of its process. */
export class MachineClock extends SystemClock {
  uptime(): Uptime | undefined {
    try {
      return { bootId: readBootId(), ms: Number(process.hrtime.bigint()) / 1e6 };
    } catch {
      return undefined;
    }
  }
}

/** Identifies the current boot of the machine. @throws on platforms other than Linux. */
export function readBootId(): string {
  return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
}

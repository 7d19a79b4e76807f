import { readFileSync } from 'node:fs';

/** Resource usage of a set of processes, read from `/proc`. */
export interface NodeUsage {
  /** Total CPU time, in user and kernel mode. */
  readonly cpuMs: number;
  /** The highest peak RSS of any process, including file-backed pages. */
  readonly bytesMax: number;
  /** The highest current RSS of any process, excluding reclaimable file-backed pages. */
  readonly privateBytes: number;
}

/** `/proc` reports CPU time in USER_HZ (100 Hz), regardless of the kernel's tick rate. */
const msPerTick = 10;
/** Positions of the user-mode times in `stat`, after the name. Kernel-mode times follow them. */
const ownTicksField = 11;
const childrenTicksField = 13;
const bytesPerKilobyte = 1_024;

/** Adds the ids of the nodes' worker processes. */
export function withWorkers(pids: readonly number[]): readonly number[] {
  return pids.flatMap((pid) => {
    try {
      const workers = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').match(/\d+/g);
      return [pid, ...(workers ?? []).map(Number)];
    } catch {
      return pid;
    }
  });
}

/** @returns `undefined` if one of the processes is gone or there is no `/proc`. */
export function usageOf(
  pids: readonly number[],
): (NodeUsage & { readonly privateBytesTotal: number }) | undefined {
  if (pids.length === 0) return undefined;
  try {
    const usages = pids.map((pid) =>
      parseUsage(
        readFileSync(`/proc/${pid}/stat`, 'latin1'),
        readFileSync(`/proc/${pid}/status`, 'latin1'),
      ),
    );
    return {
      cpuMs: usages.reduce((sum, { cpuMs }) => sum + cpuMs, 0),
      bytesMax: Math.max(...usages.map(({ bytesMax }) => bytesMax)),
      privateBytes: Math.max(...usages.map(({ privateBytes }) => privateBytes)),
      privateBytesTotal: usages.reduce((sum, { privateBytes }) => sum + privateBytes, 0),
    };
  } catch {
    return undefined;
  }
}

/** Total CPU time of the main threads; `undefined` if a process is gone or there is no `/proc`. */
export function mainThreadCpuMsOf(pids: readonly number[]): number | undefined {
  if (pids.length === 0) return undefined;
  try {
    const stats = pids.map((pid) => readFileSync(`/proc/${pid}/task/${pid}/stat`, 'latin1'));
    return stats.reduce((sum, stat) => sum + parseCpuMs(stat), 0);
  } catch {
    return undefined;
  }
}

/** Total CPU time of this process's children that have exited, and of their children. */
export function exitedChildrenCpuMs(): number {
  return parseCpuMs(readFileSync('/proc/self/stat', 'latin1'), childrenTicksField);
}

/** Reads `/proc/<pid>/stat` and `/proc/<pid>/status`. */
export function parseUsage(stat: string, status: string): NodeUsage {
  return {
    cpuMs: parseCpuMs(stat),
    bytesMax: bytesOf(status, /^VmHWM:\s+(\d+) kB$/m),
    privateBytes: bytesOf(status, /^RssAnon:\s+(\d+) kB$/m),
  };
}

function parseCpuMs(stat: string, field = ownTicksField): number {
  // The second field is the name in parentheses, which may contain anything.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [userTicks, systemTicks] = [Number(fields[field]), Number(fields[field + 1])];
  return (userTicks + systemTicks) * msPerTick;
}

function bytesOf(status: string, line: RegExp): number {
  const [, kilobytes] = line.exec(status) ?? [];
  return Number(kilobytes) * bytesPerKilobyte;
}

/**
 * The CPU and memory available to this process, including the cgroup limits of a container or a
 * systemd unit. A limit may be set on any ancestor cgroup.
 */
import { readFileSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { posix } from 'node:path';
import { getHeapStatistics } from 'node:v8';

export interface ResourceLimits {
  /** Whole cores, at least 1. A fractional quota is rounded down to avoid throttling. */
  readonly cores: number;
  readonly memoryBytes: number;
}

/** Returns a file's text, or an empty string if it is unreadable. */
type ReadFile = (path: string) => string;

const mebibyte = 1024 * 1024;
const fullBudgetsFromBytes = 2048 * mebibyte;
/** Smaller quotas would not admit the largest response. */
const budgetFactorMin = 1 / 4;
const engineBytes = 512 * mebibyte;
const workerBytes = 192 * mebibyte;

/** The smaller of the machine's resources and the limits of cgroup v1 or v2. */
export function resourceLimits(
  machine: ResourceLimits = { cores: availableParallelism(), memoryBytes: totalmem() },
  read: ReadFile = readOrEmpty,
): ResourceLimits {
  const quotas = cgroupFolders('cpu', read).map((folder) => {
    const [quota, period] = read(`${folder}/cpu.max`).split(' ');
    return (
      Number(quota || read(`${folder}/cpu.cfs_quota_us`)) /
      Number(period ?? read(`${folder}/cpu.cfs_period_us`))
    );
  });
  const sizes = cgroupFolders('memory', read).flatMap((folder) =>
    ['max', 'high', 'limit_in_bytes'].map((file) => Number(read(`${folder}/memory.${file}`))),
  );
  // "max", -1 and a missing file all mean unlimited.
  const isLimit = (value: number): boolean => value > 0;
  return {
    cores: Math.max(1, Math.floor(Math.min(machine.cores, ...quotas.filter(isLimit)))),
    memoryBytes: Math.min(machine.memoryBytes, ...sizes.filter(isLimit)),
  };
}

/**
 * The memory that a node's quotas follow. By default V8 limits the heap to at most half of the
 * machine's memory, so a smaller heap counts like a smaller machine.
 */
export function quotaMemoryBytes(): number {
  return Math.min(resourceLimits().memoryBytes, 2 * getHeapStatistics().heap_size_limit);
}

/** Scales a buffer quota down for a node with less than 2 GiB of memory. */
export function memoryBudget(fullBytes: number, memoryBytes = fullBudgetsFromBytes): number {
  const factor = Math.max(budgetFactorMin, Math.min(1, memoryBytes / fullBudgetsFromBytes));
  return Math.floor(fullBytes * factor);
}

/** The number of worker processes that fit in memory beside the engine. */
export function workersThatFit(memoryBytes: number): number {
  return Math.max(0, Math.floor((memoryBytes - engineBytes) / workerBytes));
}

/** The folders of this process's cgroup and its visible ancestors, for one controller. */
function cgroupFolders(controller: string, read: ReadFile): readonly string[] {
  const groups = [...read('/proc/self/cgroup').matchAll(/^\d+:([^:\n]*):(.*)$/gm)];
  const mounts = read('/proc/self/mountinfo').matchAll(
    /^(?:\S+ ){3}(\S+) (\S+) .* - (cgroup2?) \S+ (\S+)$/gm,
  );
  const hasController = (list = ''): boolean => list.split(',').includes(controller);
  return [...mounts].flatMap(([, root = '', mountPoint = '', type, options]) => {
    const path = groups.find(([, controllers]) =>
      type === 'cgroup2'
        ? controllers === ''
        : hasController(options) && hasController(controllers),
    )?.[2];
    if (path === undefined) return [];
    const steps = posix.relative(root, path).split('/').filter(Boolean);
    if (steps.includes('..')) return [];
    const below = steps.map((_, index) => posix.join(mountPoint, ...steps.slice(0, index + 1)));
    return [mountPoint, ...below];
  });
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/**
 * Finds and signals every process that a command has started, directly or indirectly.
 *
 * A process group is not enough: on a terminal the command shares the group of its caller, and any
 * process can leave its group. Ancestry is not enough either, because an orphan gets a new parent. A
 * process therefore belongs to the job if it is in the command's own group, inherited the job's marker
 * in its environment, or descends from a process that belongs to the job.
 */
import { type ChildProcess, spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';

interface ProcessEntry {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** Distinguishes processes that reuse a PID. */
  readonly startTime: string;
  readonly readEnvironment: () => string;
}

/** The signals that a nested `quorate lock` does not pass on to its job. */
const unforwardedSignals: readonly NodeJS.Signals[] = ['SIGKILL', 'SIGSTOP', 'SIGCONT'];

export class JobProcesses {
  readonly #command: ChildProcess;
  readonly #marker: string;
  /** The members at the last search, which remain members after their parents exit. */
  #known: ReadonlySet<string> = new Set();

  /**
   * @param marker `[PID@TIME]` of this process, which occurs only in the environment of this command.
   * A nested lock appends its own marker.
   */
  constructor(command: ChildProcess, marker: string) {
    this.#command = command;
    this.#marker = marker;
  }

  /** Whether any process of the job is still running. */
  get isRunning(): boolean {
    return this.#find().length > 0;
  }

  /** Sends a signal to every process of the job, directly or through a nested `quorate lock`. */
  signal(signal: NodeJS.Signals): void {
    const members = this.#find();
    if (!members.some(({ pid }) => pid === this.#command.pid)) this.#command.kill(signal);
    const nested = unforwardedSignals.includes(signal) ? new Set() : this.#inNestedJobs(members);
    for (const { pid } of members) {
      if (nested.has(pid)) continue;
      try {
        process.kill(pid, signal);
      } catch {
        // The process has exited, or belongs to another user and can only be awaited.
      }
    }
  }

  /**
   * The PIDs of the jobs whose own `quorate lock` is still running. It forwards signals to them, and a
   * duplicate signal would interrupt their cleanup.
   */
  #inNestedJobs(members: readonly ProcessEntry[]): ReadonlySet<number> {
    const pids = new Set(members.map(({ pid }) => pid));
    const isNested = (entry: ProcessEntry): boolean => {
      const [, rest = ''] = entry.readEnvironment().split(this.#marker);
      return pids.has(Number(/^\[(\d+)@/.exec(rest)?.[1]));
    };
    return withDescendants(members.filter(isNested), members);
  }

  /** The job's live processes. */
  #find(): readonly ProcessEntry[] {
    const { pid: leader, exitCode, signalCode } = this.#command;
    const all = process.platform === 'linux' ? listFromProc() : listFromPs();
    const idOf = ({ pid, startTime }: ProcessEntry): string => `${pid} ${startTime}`;
    const isRoot = (entry: ProcessEntry): boolean =>
      entry.group === leader ||
      (entry.pid === leader && (exitCode ?? signalCode) === null) ||
      this.#known.has(idOf(entry)) ||
      entry.readEnvironment().includes(this.#marker);
    const pids = withDescendants(all.filter(isRoot), all);
    const members = all.filter(({ pid }) => pids.has(pid));
    this.#known = new Set(members.map(idOf));
    return members;
  }
}

/** The PIDs of `roots` and of their descendants among `all`. */
function withDescendants(
  roots: readonly ProcessEntry[],
  all: readonly ProcessEntry[],
): ReadonlySet<number> {
  const pids = new Set(roots.map(({ pid }) => pid));
  const children = new Map(all.map(({ parent }): [number, number[]] => [parent, []]));
  for (const { pid, parent } of all) children.get(parent)?.push(pid);
  for (const ancestor of pids) for (const pid of children.get(ancestor) ?? []) pids.add(pid);
  return pids;
}

/** Lists the live processes on Linux, where a container may have no `ps`. */
function listFromProc(): readonly ProcessEntry[] {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
  return pids.flatMap((pid) => {
    const stat = readProcFile(pid, 'stat');
    // The fields after the program name, which may contain spaces; see proc_pid_stat(5).
    const [state, parent, group, ...rest] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const startTime = rest[16];
    if (startTime === undefined || state === 'Z') return [];
    const readEnvironment = (): string => readProcFile(pid, 'environ');
    return { pid, parent: Number(parent), group: Number(group), startTime, readEnvironment };
  });
}

/** Empty if the process has exited or belongs to another user. */
function readProcFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'latin1');
  } catch {
    return '';
  }
}

/** Lists the live processes on macOS, where `-E` appends the environment to the command. */
function listFromPs(): readonly ProcessEntry[] {
  const args = ['-axwwE', '-o', 'pid=,ppid=,pgid=,state=,lstart=,command='];
  const { stdout } = spawnSync('ps', args, { encoding: 'latin1', maxBuffer: 256 * 1024 * 1024 });
  const rows = (stdout ?? '').matchAll(/^ *(\d+) +(\d+) +(\d+) +[^Z ]\S* +((?:\S+ +){5})(.*)$/gm);
  return [...rows].map(([, pid, parent, group, startTime = '', command = '']) => ({
    pid: Number(pid),
    parent: Number(parent),
    group: Number(group),
    startTime,
    readEnvironment: () => command,
  }));
}

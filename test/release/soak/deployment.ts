import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { temporaryFolder, until, writeReplicas } from '../../support/processes.ts';
import type { UsageSample } from './verdict.ts';

const root = fileURLToPath(new URL('../../../../', import.meta.url));
const startMsMax = 60_000;
const mebibyte = 2 ** 20;

export const nodeNames: readonly string[] = ['replica0', 'replica1', 'replica2'];

/** Three nodes with default flags, and the example web service. Each process logs to a file. */
export class Deployment {
  readonly folder = temporaryFolder();
  /** Processes that exited without being asked to. */
  readonly crashes: string[] = [];
  readonly #ports: readonly number[];
  readonly #running = new Map<string, ChildProcess>();

  /** @param ports one for each node, then one for the web service. */
  constructor(ports: readonly number[]) {
    this.#ports = ports;
    writeReplicas(this.folder.path, ports.slice(0, nodeNames.length));
    process.once('exit', () => {
      for (const child of this.#running.values()) child.kill('SIGKILL');
    });
  }

  get connectionString(): string {
    return `quorate://${nodeNames.map((name) => `127.0.0.1:${this.#portOf(name)}`)}`;
  }

  urlOf(name: string): string {
    return `http://127.0.0.1:${this.#portOf(name)}`;
  }

  /** Starts nodes and waits until each has a quorum. */
  async startNodes(names: readonly string[]): Promise<void> {
    const bin = join(root, 'bin/quorate.js');
    for (const name of names) {
      this.#spawn(name, [bin, 'replica', name, String(this.#portOf(name)), 'replicas.txt']);
    }
    for (const name of names) await this.#untilStatus(name, '/readyz?consistency=QUORUM', 200);
  }

  async startService(): Promise<void> {
    // Inside the package, the example's imports of `quorate/*` resolve to this build.
    const outfile = join(root, 'dist/test/release/soak/web-service.mjs');
    await build({ entryPoints: [join(root, 'examples/web-service/src/service.ts')], outfile });
    this.#spawn('service', [outfile], {
      QUORATE_URL: this.connectionString,
      PORT: String(this.#portOf('service')),
      REPORT_AT: '*/10 * * * * *',
    });
    await this.#untilStatus('service', '/me', 401);
  }

  async stop(
    signal: NodeJS.Signals,
    names: readonly string[] = [...this.#running.keys()],
  ): Promise<void> {
    const exits = names.map((name) => {
      const child = this.#running.get(name);
      this.#running.delete(name);
      return (
        child?.kill(signal) &&
        once(child, 'exit', { signal: AbortSignal.timeout(startMsMax) }).finally(() =>
          child.kill('SIGKILL'),
        )
      );
    });
    await Promise.all(exits);
  }

  /** The cluster's health summary. */
  async summary(): Promise<string> {
    return (await (await this.#get('replica0', '/')).text()).trim();
  }

  /** Memory and disk use of every running process. */
  sample(): Promise<readonly UsageSample[]> {
    const samples = [...this.#running]
      .sort(([left], [right]) => left.localeCompare(right))
      .map(async ([name, { pid = 0 }]) => {
        const base = { name, pid, atMs: performance.now() };
        if (name === 'service') {
          const { stdout } = await promisify(execFile)('ps', ['-o', 'rss=', '-p', String(pid)]);
          return { ...base, rssMiB: Number(stdout) / 1_024 };
        }
        const text = await (await this.#get(name, '/metrics')).text();
        const read = (metric: string) => {
          const value = new RegExp(`^${metric} (\\S+)$`, 'm').exec(text)?.[1];
          if (value === undefined) throw new Error(`${name} does not export ${metric}`);
          return Number(value);
        };
        return {
          ...base,
          rssMiB: read('process_resident_memory_bytes') / mebibyte,
          heapMiB: read('nodejs_heap_size_used_bytes') / mebibyte,
          externalMiB: read('nodejs_external_memory_bytes') / mebibyte,
          diskMiB: read('quorate_disk_data_bytes') / mebibyte,
          keys: read('quorate_keys'),
        };
      });
    return Promise.all(samples);
  }

  #portOf(name: string): number | undefined {
    return this.#ports[[...nodeNames, 'service'].indexOf(name)];
  }

  #get(name: string, path: string): Promise<Response> {
    return fetch(this.urlOf(name) + path, { signal: AbortSignal.timeout(10_000) });
  }

  #untilStatus(name: string, path: string, status: number): Promise<void> {
    const responds = async () => {
      if (!this.#running.has(name)) throw new Error(`${name} exited during startup`);
      const response = await this.#get(name, path).catch(() => undefined);
      await response?.text();
      return response?.status === status;
    };
    return until(`${name} responds to ${path} with ${status}`, responds, startMsMax);
  }

  #spawn(name: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): void {
    const inherited = Object.entries(process.env).filter(([key]) => !key.startsWith('QUORATE_'));
    const log = openSync(join(this.folder.path, `${name}.log`), 'a');
    const child = spawn(process.execPath, args, {
      cwd: this.folder.path,
      env: { ...Object.fromEntries(inherited), ...env },
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    this.#running.set(name, child);
    child.once('exit', (code, signal) => {
      if (this.#running.delete(name)) this.crashes.push(`${name} exited with ${signal ?? code}`);
    });
  }
}

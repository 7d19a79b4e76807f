/** A cluster and a caller of one build, with a probe preloaded into each process. */
import { join } from 'node:path';
import { CliProcess, type ProcessCluster, startCluster } from '../../support/processes.ts';
import type { Load } from './caller-main.ts';

export interface Build {
  readonly cluster: ProcessCluster;
  readonly caller: CliProcess;
}

/** @param probe the name of a compiled module in this folder. */
export async function start(program: string, probe: string): Promise<Build> {
  const env = { NODE_OPTIONS: `--import=${new URL(probe, import.meta.url)}` };
  const cluster = await startCluster({ nodes: 3, isDurable: true, env, programOf: () => program });
  const url = `quorate://${cluster.names.map((name) => cluster.address(name))}`;
  const callerMain = join(import.meta.dirname, 'caller-main.js');
  return { cluster, caller: new CliProcess([program, url], { program: callerMain, env }) };
}

/** The line that a process prints in response to `request`. */
export async function responseOf(child: CliProcess, request: () => void): Promise<string> {
  const { length } = child.stdout;
  request();
  await child.until('it responds', () => child.stdout.includes('\n', length), 300_000);
  return child.stdout.slice(length);
}

export async function run({ caller }: Build, load: Load): Promise<void> {
  await responseOf(caller, () => caller.type(JSON.stringify(load)));
}

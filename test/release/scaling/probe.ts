/** What a probe of `npm run test:release -- scaling` declares, and what it is given to run. */

import type { RunScope } from '../../../bench/support/run-scope.ts';
import type { QuorateClient } from '../../../src/client/index.ts';
import type { Library } from './library.ts';
import type { Stage } from './stage.ts';

type Dimension =
  'keys' | 'value bytes' | 'users' | 'grants' | 'nodes' | 'watchers' | 'locks' | 'waiters';

export interface Input {
  /** The size of the input in the probe's dimension. */
  readonly size: number;
  /** A key prefix that no other measurement uses. */
  readonly prefix: string;
}

/** The folder is removed, and deferred steps run, when the measurement ends. */
export interface ProbeScope extends Input, RunScope {
  readonly stage: Stage;
  /** Runs the command in the scope's folder. @returns its stdout. @throws unless it exits as told. */
  readonly quorate: (args: readonly string[], options?: CommandOptions) => Promise<string>;
}

export interface CommandOptions {
  readonly input?: string;
  /** 0 by default. */
  readonly exitCode?: number;
  /** Sends SIGTERM once the output matches, for commands that run until they are stopped. */
  readonly until?: RegExp;
}

/** The scope of a probe of the typed client, which runs in a process of its own. */
export interface ClientScope extends Input {
  readonly client: QuorateClient;
  readonly connect: () => Promise<QuorateClient>;
  readonly library: Library;
}

export interface Traits {
  readonly dimension: Dimension;
  readonly usual: number;
  /** Whether the job can stream, so that its memory must not grow with the input. */
  readonly streams?: boolean;
  /** Why the CPU time may grow faster than the input. */
  readonly cpuException?: string;
  /** Why the memory of a streaming job may grow. */
  readonly memoryException?: string;
  /** The RPCs that the probe times through its command or client method. */
  readonly calls?: readonly string[];
  /** Runs before the measurement. */
  readonly prepare?: (scope: ProbeScope) => Promise<unknown>;
}

type Run<Scope> = (scope: Scope) => Promise<unknown>;

/** `run` is measured, and throws unless the result is right. */
export type Probe = Traits & {
  /** The operations, separated by commas, and then any variant in parentheses. */
  readonly name: string;
} & (
    | { readonly via: 'command' | 'gRPC' | 'HTTP'; readonly run: Run<ProbeScope> }
    | { readonly via: 'client'; readonly run: Run<ClientScope> }
  );

/** Probes that share a cluster. */
export interface Suite {
  /** Brings the cluster to a multiple of its usual size. The factors ascend. */
  readonly grow: (stage: Stage, factor: number) => Promise<unknown>;
  readonly probes: readonly Probe[];
}

function probeVia(via: 'command' | 'gRPC' | 'HTTP') {
  return (name: string, traits: Traits, run: Run<ProbeScope>): Probe => ({
    ...traits,
    via,
    name,
    run,
  });
}

export const commandProbe = probeVia('command');
export const grpcProbe = probeVia('gRPC');
export const httpProbe = probeVia('HTTP');

export function clientProbe(name: string, traits: Traits, run: Run<ClientScope>): Probe {
  return { ...traits, via: 'client', name, run };
}

/** The unique title, which `--only` matches. */
export function titleOf({ via, name, dimension }: Probe): string {
  return `${via} ${name} by ${dimension}`;
}

/** The operations that a probe times, such as `command get` or `HTTP GET /metrics`. */
export function operationsOf({ via, name, calls = [] }: Probe): readonly string[] {
  const operations = name.replace(/ \(.*/, '').split(', ');
  return [
    ...operations.map((operation) => `${via} ${operation}`),
    ...calls.map((rpc) => `gRPC ${rpc}`),
  ];
}

export function sizeAt(usual: number, factor: number): number {
  return Math.ceil(usual * factor);
}

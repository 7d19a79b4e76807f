/**
 * Golden fixtures: the files of four-node clusters that earlier programs wrote and that ended with
 * hints pending. Never regenerate an existing fixture; add one with `write-fixture-main.ts`.
 *
 *     data/NODE/        data directories      export.ndjson   `quorate export`
 *     snapshots/NODE/   `quorate snapshot`    manifest.json   a Manifest
 *     security/         see revoked-certificates.ts; since 0.4.0
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import type { GetResult } from '../../../src/client/transport/responses.ts';
import { parseKey } from '../../../src/config/key-spelling.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import type { QuorateNodeOptions } from '../../../src/server/node/node-options.ts';
import { QuorateNode } from '../../../src/server/node/quorate-node.ts';
import { skipUnlessLong } from '../../support/long-suite.ts';
import { freePorts, temporaryFolder, until } from '../../support/processes.ts';
import type { FencingTokens } from './application-data.ts';

/** What the writing program returned for a key; empty if the key was absent. */
interface Reading {
  readonly value?: string;
  readonly version?: string;
  readonly expireTimeMs?: number;
}

/** By key, spelled as on the command line. */
export type Readings = Readonly<Record<string, Reading>>;

export interface Manifest {
  readonly commit: string;
  readonly partitioner: string;
  readonly ringEpoch: number;
  /** The contents when the snapshots and the export were taken. */
  readonly atBackup: Readings;
  /** The contents when the nodes were killed. */
  readonly atKill: Readings;
  /** The persistent znodes under the cluster's root, by path. */
  readonly znodes: Readonly<Record<string, string>>;
  /** The zone of each node, as given in the replicas file. */
  readonly zones?: Readonly<Record<string, string>> | undefined;
  /** The version of a conditionally created key, if the cluster has a version baseline. */
  readonly baselineVersion?: string | undefined;
  /** Present if the fixture has the keys of `application-data.ts`. */
  readonly fencingTokens?: FencingTokens | undefined;
  /** A lease of LockService that is held for an hour. */
  readonly serviceLease?: string | undefined;
  /** A watch position from the time of the backup, if the nodes saved their change logs. */
  readonly watchPosition?: string | undefined;
  /** The time of the snapshots from which the cluster was restored before the data was written. */
  readonly snapshotTimeMs?: number | undefined;
}

/** The `skip` option of a fixture's tests. The fixture of 2.0.0 has everything that 0.3.0 to 1.0.2 stored. */
export function skipIfSuperseded(name: string): string | false {
  const superseded = [
    'format-5-change-log',
    'format-5-revocations',
    'format-5-moved-address',
    'format-5-clock-confirmation',
    'format-5-0.7.0',
    'format-5-1.0.0',
    'format-5-1.0.1',
    'format-5-1.0.2',
  ];
  return superseded.includes(name) && skipUnlessLong;
}

export const fixtureNodes = ['replica0', 'replica1', 'replica2', 'replica3'];
/** Fixtures are written at this time and opened shortly after it, so that they never age. */
export const fixtureTimeMs = Date.UTC(2024, 0, 1);
export const fixtureOpenTimeMs = fixtureTimeMs + 5 * 60_000;

/** Makes the wall clock of this process continue from `timeMs`. */
export function shiftWallClock(timeMs: number): void {
  const { now } = Date;
  const offsetMs = timeMs - now();
  Date.now = () => now() + offsetMs;
  // grpc-js compares deadlines with `new Date()`, which does not call `Date.now`.
  globalThis.Date = new Proxy(Date, {
    construct: (target, args) => Reflect.construct(target, args.length > 0 ? args : [Date.now()]),
  });
}

export function archivePath(name: string): string {
  return fileURLToPath(new URL(`../../../../test/fixtures/golden/${name}.tar.gz`, import.meta.url));
}

function readingOf({ value, version, expireTimeMs }: GetResult): Reading {
  if (value === undefined) return {};
  const content =
    value.kind === 'bytes'
      ? Buffer.from(value.bytes).toString('hex')
      : value.kind === 'text'
        ? value.text
        : JSON.stringify(value.json);
  return { value: `${value.kind}:${content}`, version, ...(expireTimeMs && { expireTimeMs }) };
}

export async function readAll(client: NodeClient, keys: readonly string[]): Promise<Readings> {
  const read = async (key: string) => [key, readingOf(await client.get(parseKey(key)))] as const;
  return Object.fromEntries(await Promise.all(keys.map(read)));
}

export async function readSnapshotTimeMs(client: NodeClient): Promise<number | undefined> {
  for await (const { coverage } of client.entryPages()) return coverage?.snapshotTimeMs;
  return undefined;
}

/**
 * An unpacked fixture, and the nodes of this program that run on it until the test ends.
 *
 * Use one fixture at a time. The nodes run in the test's process, where unpacking, opening or removing
 * another fixture can block the event loop until they miss each other's heartbeats.
 */
export class GoldenFixture {
  readonly #folder = temporaryFolder();
  readonly #nodes: QuorateNode[] = [];
  readonly clients: NodeClient[] = [];
  readonly manifest: Manifest;
  readonly clock: SystemClock;
  address = '';

  constructor(context: TestContext, name: string) {
    const offsetMs = fixtureOpenTimeMs - Date.now();
    this.clock = new SystemClock(() => offsetMs);
    execFileSync('tar', ['-xzf', archivePath(name), '-C', this.path()]);
    this.manifest = JSON.parse(readFileSync(this.path('manifest.json'), 'utf8'));
    context.after(async () => {
      for (const client of this.clients) client.close();
      await Promise.all(this.#nodes.map((node) => node.stop()));
      this.#folder.remove();
    });
  }

  path(...parts: readonly string[]): string {
    return join(this.#folder.path, ...parts);
  }

  /** Starts all nodes with default settings on the directories in a folder. */
  async start(
    folder: string,
    optionsOf: (node: string) => Partial<QuorateNodeOptions> = () => ({}),
  ): Promise<NodeClient> {
    const ports = await freePorts(fixtureNodes.length);
    const replicas = fixtureNodes.map((name, index) => ({
      name,
      host: '127.0.0.1',
      port: ports[index] ?? 0,
      zone: this.manifest.zones?.[name],
    }));
    const components = { logger: silentLogger, clock: this.clock };
    const open = async (node: string) => {
      const options = {
        node,
        replicas,
        dataDirectory: this.path(folder, node),
        ...optionsOf(node),
      };
      this.#nodes.push(await QuorateNode.open(components, { mode: 'BOTH', ...options }));
    };
    await Promise.all(fixtureNodes.map(open));
    await Promise.all(this.#nodes.map((node) => node.listen()));
    await Promise.all(this.#nodes.map((node) => node.start()));
    this.clients.push(
      ...ports.map((port) => new NodeClient(`127.0.0.1:${port}`, { timeoutMs: 10_000 })),
    );
    this.address = `127.0.0.1:${ports[0]}`;
    for (const client of this.clients) {
      await until('all nodes serve reads', async () => {
        const { clock, nodes } = await client.describeCluster();
        // A rebuild begins only after the longest possible request has ended.
        const whole = nodes.filter(({ name }) => optionsOf(name).rebuild !== true);
        return clock === 'agrees' && whole.every(({ servesReads }) => servesReads);
      });
    }
    return this.clients[0] ?? assert.fail();
  }
}

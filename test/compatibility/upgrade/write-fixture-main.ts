/**
 * Writes a golden fixture with the real program of its commit. Needs ZooKeeper and GNU tar.
 *
 *     node dist/test/compatibility/upgrade/write-fixture-main.js NAME
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeClient } from '../../../src/client/transport/node-client.ts';
import { formatHexKey, parseKey } from '../../../src/config/key-spelling.ts';
import { ballastFileName } from '../../../src/server/storage/tables/ballast.ts';
import { MovableCluster } from '../../support/cluster/movable-cluster.ts';
import { freePorts, ProcessCluster, until } from '../../support/processes.ts';
import { deleteRoot, startZookeeper } from '../../support/zookeeper/zookeeper.ts';
import { ZookeeperCluster } from '../../support/zookeeper/zookeeper-cluster.ts';
import { acquireServiceLease, writeApplicationData } from './application-data.ts';
import {
  archivePath,
  fixtureTimeMs,
  type Manifest,
  readAll,
  readSnapshotTimeMs,
  shiftWallClock,
} from './golden-fixture.ts';
import { releaseProgram } from './release-build.ts';
import { writeRevokedCertificates } from './revoked-certificates.ts';
import { catchUp } from './watch-position.ts';

interface Recipe {
  readonly commit: string;
  readonly format: number;
  readonly args?: readonly string[];
  readonly collectsTombstones?: true;
  readonly changesRing?: true;
  readonly zones?: Manifest['zones'];
  readonly setsBaseline?: true;
  readonly hasApplicationData?: true;
  readonly hasLockService?: true;
  /** Stops three nodes gracefully, instead of killing all four. */
  readonly savesChangeLogs?: true;
  readonly hasDiscovery?: true;
  readonly hasRevocations?: true;
  /** Restores the cluster from snapshots before the data is written. */
  readonly isRestored?: true;
  readonly savesScrubProgress?: true;
  /** Moves a node to another host, which the ring records if `changesRing` is set too. */
  readonly movesNode?: true;
}

const allFeatures: Omit<Recipe, 'commit'> = {
  format: 5,
  setsBaseline: true,
  hasApplicationData: true,
  hasLockService: true,
  savesChangeLogs: true,
  hasDiscovery: true,
  hasRevocations: true,
  isRestored: true,
  savesScrubProgress: true,
  changesRing: true,
  movesNode: true,
};

const recipes: Readonly<Record<string, Recipe>> = {
  'format-1': { commit: '6d6c023', format: 1 },
  'format-1-hash': {
    commit: '6d6c023',
    format: 1,
    args: ['--partitioner=hash', '--tombstone-age=2s'],
    collectsTombstones: true,
  },
  'format-5': { commit: 'f59b9b3', format: 5 },
  'format-5-ring-change': { commit: 'f59b9b3', format: 5, changesRing: true },
  'format-5-zones': {
    commit: 'fbc268d',
    format: 5,
    zones: { replica0: 'a', replica1: 'a', replica2: 'b', replica3: 'c' },
    setsBaseline: true,
    hasApplicationData: true,
  },
  'format-5-change-log': {
    commit: '93f88da',
    format: 5,
    setsBaseline: true,
    hasApplicationData: true,
    hasLockService: true,
    savesChangeLogs: true,
  },
  'format-5-revocations': {
    commit: '3aac759',
    format: 5,
    setsBaseline: true,
    hasApplicationData: true,
    hasLockService: true,
    savesChangeLogs: true,
    hasDiscovery: true,
    hasRevocations: true,
    isRestored: true,
    savesScrubProgress: true,
  },
  'format-5-moved-address': { commit: '384deb6', ...allFeatures },
  'format-5-clock-confirmation': { commit: '96914bf', ...allFeatures },
  'format-5-0.7.0': { commit: '73c6815', ...allFeatures },
  'format-5-1.0.0': { commit: '20cbb41', ...allFeatures },
  'format-5-1.0.1': { commit: '5394b11', ...allFeatures },
  'format-5-1.0.2': { commit: 'fd448c4', ...allFeatures },
  'format-5-2.0.0': { commit: '1241e5e', ...allFeatures },
};

const [name = ''] = process.argv.slice(2);
const recipe = recipes[name] ?? assert.fail(`name one of ${Object.keys(recipes).join(', ')}`);
const program = releaseProgram(recipe.commit);
const zookeeper = (await startZookeeper()) ?? assert.fail('ZooKeeper is not installed');
const root = `${zookeeper.address}/quorate`;
const args = [`--zookeeper=${root}`, ...(recipe.args ?? [])];
const env: Record<string, string> = {};
const nodes = await MovableCluster.prepare({ founders: 4, args, env, programOf: () => program });
const cluster = new ZookeeperCluster(zookeeper, nodes);
const folder = nodes.folder.path;
const keys = new Set<string>();

try {
  const offsetMs = fixtureTimeMs - Date.now();
  for (const node of nodes.names) nodes.skew(node, offsetMs);
  shiftWallClock(fixtureTimeMs);
  if (recipe.zones) labelZones(recipe.zones);
  await nodes.start();
  if (recipe.setsBaseline) await setBaseline(offsetMs);
  const snapshotTimeMs = recipe.isRestored && (await restoreSnapshots());
  const client = nodes.client('replica0', { timeoutMs: 10_000 });
  const serviceLease =
    recipe.hasLockService && (await acquireServiceLease(nodes.address('replica0')));
  const application =
    recipe.hasApplicationData &&
    (await writeApplicationData(program, nodes.address('replica0'), recipe.hasDiscovery));
  for (const each of application?.keys ?? []) key(each);
  await writeData(client);
  if (recipe.collectsTombstones) await untilCollected();
  if (recipe.changesRing === true) await changeRing(client);
  if (recipe.movesNode) await moveNode(client, offsetMs);
  // A node saves its first scrub position within a minute of its start, and no API reports that.
  if (recipe.savesScrubProgress) await sleep(65_000);
  const atBackup = await readAll(client, [...keys]);
  const watchPosition = recipe.savesChangeLogs && (await catchUp(client)).position;
  run('replica0', 'export', join(folder, 'export.ndjson'));
  for (const node of nodes.names) run(node, 'snapshot', join(folder, 'snapshots', node));
  await leaveHints(client);
  const { partitioner, ringEpoch } = await client.describeCluster();
  const [atKill, znodes] = [await readAll(client, [...keys]), await readZnodes()];
  const end = (node: string) => (recipe.savesChangeLogs ? nodes.stopNode(node) : nodes.kill(node));
  await Promise.all(nodes.names.map(end));
  for (const node of nodes.names) zeroBallast(node);
  const manifest: Manifest = {
    commit: recipe.commit,
    partitioner,
    ringEpoch,
    atBackup,
    atKill,
    znodes,
    zones: recipe.zones,
    baselineVersion: recipe.setsBaseline && atKill['created']?.version,
    fencingTokens: application?.tokens,
    serviceLease,
    watchPosition,
    snapshotTimeMs,
  };
  writeFileSync(join(folder, 'manifest.json'), JSON.stringify(manifest));
  const flags = ['--owner=0', '--group=0', '--mtime=2024-01-01', '--exclude=*lock'];
  const members = ['manifest.json', 'export.ndjson', 'data', 'snapshots'];
  if (recipe.hasRevocations) {
    await writeRevokedCertificates(program, join(folder, 'security'), nodes.replicasFile);
    members.push('security');
  }
  execFileSync('tar', [...flags, '-czf', archivePath(name), '-C', folder, ...members]);
} finally {
  await cluster.stop();
}
// The released client still holds leases.
process.exit(0);

/** Nodes read only the size of this file, and its random filler would not compress. */
function zeroBallast(node: string): void {
  const path = join(nodes.directory(node), ballastFileName);
  if (existsSync(path)) writeFileSync(path, Buffer.alloc(statSync(path).size));
}

function labelZones(zones: NonNullable<Manifest['zones']>): void {
  const lines = readFileSync(nodes.replicasFile, 'utf8');
  const label = (line: string, node: string) => `${line} zone=${zones[node]}`;
  writeFileSync(nodes.replicasFile, lines.replace(/^(\w+) .*/gm, label));
}

/** Imports the export of another cluster. 0.2.0 then sets the baseline; later releases have one. */
async function setBaseline(offsetMs: number): Promise<void> {
  const file = join(folder, 'earlier.ndjson');
  const earlier = new ProcessCluster({ programOf: () => program }, await freePorts(1));
  try {
    earlier.skew('replica0', offsetMs);
    await earlier.start();
    await earlier.client('replica0').put(key('imported'), text('from an earlier cluster'));
    execFileSync(process.execPath, [program, 'export', file, '-s', earlier.address('replica0')]);
  } finally {
    await earlier.stop();
  }
  run('replica0', 'import', file);
}

/** @returns the snapshot time that the restored nodes agree on. */
async function restoreSnapshots(): Promise<number> {
  const snapshotOf = (node: string) => join(folder, 'earlier', node);
  for (const node of nodes.names) run(node, 'snapshot', snapshotOf(node));
  await Promise.all(nodes.names.map((node) => nodes.stopNode(node)));
  for (const node of nodes.names) {
    rmSync(nodes.directory(node), { recursive: true });
    renameSync(snapshotOf(node), nodes.directory(node));
  }
  await deleteRoot(root);
  await Promise.all(nodes.names.map((node) => nodes.restart(node, '--restore')));
  await cluster.untilWhole();
  const servesReads = async () =>
    (await cluster.seenBy('replica0')).nodes.every((node) => node.servesReads);
  await until('all nodes serve reads', servesReads, 60_000);
  return (await readSnapshotTimeMs(cluster.client('replica0'))) ?? assert.fail();
}

/** Registers a key for the manifest. Format 1 stores a number as one byte. */
function key(given: string | number): string | Uint8Array {
  const isByte = typeof given === 'number' && recipe.format === 1;
  const spelling = isByte ? formatHexKey(Uint8Array.of(given)) : String(given);
  keys.add(spelling);
  return parseKey(spelling);
}

function text(content: string) {
  return { kind: 'text', text: content } as const;
}

async function writeData(client: NodeClient): Promise<void> {
  const numbers = [0, 7, 55, 70, 97, 102, 103, 130, 200, 250];
  const texts = ['102', '103', '150', '200', 'user:*', 'user:1', 'grüße', 'hex:00ff', 'deleted'];
  for (const each of [...numbers, ...texts]) {
    await client.put(key(each), text(`${typeof each} ${each}`), { consistency: 'ALL' });
  }
  await client.put(key('bytes'), { kind: 'bytes', bytes: Uint8Array.of(0, 255, 10) });
  await client.put(key('json'), { kind: 'json', json: { list: [1, null, 'é'] } });
  await client.put(key('empty'), text(''));
  await client.put(key('large'), text('x'.repeat(9_000)));
  await client.put(key('session'), text('expires'), { ttlMs: 3_650 * 86_400_000 });
  for (const each of ['102', 103, 'deleted']) await client.delete(key(each));
  if (recipe.format === 1) return;
  await client.putIf(key('created'), text('once'), undefined);
  await client.increment(key('counter'), 41n);
}

async function untilCollected(): Promise<void> {
  for (const node of nodes.names) {
    const isCollected = async () => {
      for await (const { value } of cluster.client(node).listEntries()) if (!value) return false;
      return true;
    };
    await until(`${node} has collected its tombstones`, isCollected, 180_000);
  }
}

async function changeRing(client: NodeClient): Promise<void> {
  const move = { first: 0, last: 29, node: 'replica3' };
  const { planId } = await client.changeRing('move', move);
  await client.changeRing('move', { ...move, planId });
  const isDone = async () => (await client.describeCluster()).ringChange === undefined;
  await until('the ring has changed', isDone, 120_000);
}

async function moveNode(client: NodeClient, offsetMs: number): Promise<void> {
  const { ringEpoch } = await client.describeCluster();
  await nodes.stopNode('replica2');
  // grpc-js does not see `skew`, so it would find the deadline of the join request in the past.
  nodes.skew('replica2', 0);
  const preload = join(folder, 'shift-clock.cjs');
  writeFileSync(preload, `(${shiftWallClock})(Date.now() + ${offsetMs});`);
  env['NODE_OPTIONS'] = `--require=${JSON.stringify(preload)}`;
  nodes.setHost('replica2', '127.0.0.2');
  await nodes.restart('replica2', `--join=${nodes.address('replica0')}`);
  const hasMoved = async () => (await client.describeCluster()).ringEpoch > ringEpoch;
  await until('the ring has the new address', hasMoved, 60_000);
  await nodes.untilMet();
}

async function leaveHints(client: NodeClient): Promise<void> {
  await nodes.kill('replica3');
  await nodes.untilSeen('replica0', 'replica3', 'down');
  for (const each of [7, 70, 250, 'grüße', 'late'])
    await client.put(key(each), text(`late ${each}`));
  await client.delete(key(130));
  if (recipe.format !== 1) await client.increment(key('counter'), 1n);
  const hints = await client.listHints();
  assert(hints.some(({ node, count }) => node === 'replica3' && count >= 3));
}

async function readZnodes(): Promise<Manifest['znodes']> {
  const session = await cluster.openSession();
  const znodes: Record<string, string> = {};
  for (const child of (await session.children('/')) ?? []) {
    znodes[`/${child}`] = Buffer.from((await session.get(`/${child}`))?.data ?? []).toString();
  }
  return znodes;
}

function run(node: string, ...words: readonly string[]): void {
  execFileSync(process.execPath, [program, ...words, '-s', nodes.address(node)]);
}

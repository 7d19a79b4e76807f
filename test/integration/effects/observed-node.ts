/** One-node clusters in this process, and the changes that a call makes to them and to local files. */

import { createHash } from 'node:crypto';
import { lstatSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, mock } from 'node:test';
import { ChangeRingRequest } from '../../../generated/quorate/v1/cluster.ts';
import { QuorateClient } from '../../../src/client/index.ts';
import { isDecisionKey } from '../../../src/model/decision-key.ts';
import { HintStore } from '../../../src/server/hinted-handoff/hint-store.ts';
import { BackgroundTask } from '../../../src/server/process/background-task.ts';
import { DurableStorage } from '../../../src/server/storage/records/durable-storage.ts';
import { ringActions } from '../../../src/wire/cluster-proto.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { callInJson } from '../../support/client/call-rpc.ts';
import { FailingNode } from '../../support/cluster/failing-node.ts';
import { temporaryFolder } from '../../support/processes.ts';
import type { Fixture as KeyFixture } from '../client/changing-calls.ts';

export interface Fixture extends KeyFixture {
  readonly address: string;
  readonly client: QuorateClient;
  /** A valid version that `key` does not have. */
  readonly otherVersion: string;
  readonly folder: string;
}

export interface Change {
  readonly kind: 'key' | 'file' | 'node';
  readonly name: string;
  readonly expireTimeMs?: number | undefined;
}

export const timeoutMs = 30_000;

type StartedNode = Awaited<ReturnType<typeof startNode>>;

let steady: StartedNode;
/** Has a ring change for calls to pause. Other calls avoid it, because it refuses snapshots. */
let changing: StartedNode;
let root: string;
let fixtures = 0;

/** No fault is injected: the tests need only the node and its handlers. */
async function startNode() {
  const { node, stop } = await FailingNode.start();
  const { address, handlers } = node;
  return { address, handlers, stop, client: await connect(address) };
}

/** Runs the nodes for the duration of the test file. */
export function useNodes(): void {
  const folder = temporaryFolder();
  root = folder.path;
  before(async () => {
    steady = await startNode();
    changing = await startNode();
    // Without its driver, the ring change stays under way.
    mock.method(BackgroundTask.prototype, 'start', () => undefined);
    const zones = 'replica0=a';
    await changeRing('zone', { zones, planId: (await changeRing('zone', { zones })).planId });
  });
  after(async () => {
    for (const { client, stop } of [steady, changing]) await client.close().finally(stop);
    folder.remove();
  });
}

export function connect(address: string, options = {}): Promise<QuorateClient> {
  const limits = { timeoutMs, connectTimeoutMs: timeoutMs };
  return QuorateClient.connect(`quorate://${address}`, { ...limits, ...options });
}

export async function callRpc(target: string, path: string, request: unknown): Promise<unknown> {
  for await (const response of callInJson(path.slice(1), request, { target, timeoutMs }))
    return response;
  return undefined;
}

function changeRing(action: keyof typeof ringActions, more = {}) {
  const request = ChangeRingRequest.fromPartial({ action: ringActions[action], ...more });
  return changing.handlers.changeRing(request, { timeoutMs });
}

async function isRingPaused(address: string): Promise<boolean> {
  if (address !== changing.address) return false;
  const { ringChange } = await changing.handlers.describeCluster({}, { timeoutMs });
  return ringChange?.isPaused === true;
}

/** Creates the state that an operation of `changing-calls.ts` needs, with new keys and a new folder. */
export async function prepare(operation = ''): Promise<Fixture> {
  const { address, client } = /^(ring|changeRing)\b/.test(operation) ? changing : steady;
  const needsLease = /^(renew|release)\b/.test(operation);
  const key = `key${++fixtures}x`;
  const folder = join(root, key);
  const file = join(folder, 'keys.csv');
  mkdirSync(folder);
  writeFileSync(file, `key,value\n${key}/1,new\n${key}/2,new\n`);
  if (await isRingPaused(address)) await changeRing('resume');
  const [{ version }, { version: otherVersion }, , grant] = await Promise.all([
    client.put(key, '1'),
    client.put(`${key}:a`, '1'),
    client.put(`${key}:b`, '1'),
    needsLease ? callRpc(address, methods.acquire.path, { name: `${key}/held` }) : { lease: '' },
  ]);
  const { lease } = grant as { lease: string };
  return { address, client, key, version, otherVersion, folder, file, lease };
}

/** The mode and the content hash of each file under a folder, by relative path. */
export function filesIn(folder: string): Map<string, string> {
  const files = new Map<string, string>();
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
    const path = join(folder, name);
    const stats = lstatSync(path);
    // Even a dry run must lock the data directory that it reads.
    if (!stats.isFile() || /\/(data\.mdb-lock|lock\/holder)$/.test(name)) continue;
    const hash = createHash('sha1').update(readFileSync(path)).digest('hex');
    files.set(name, `${stats.mode.toString(8)} ${hash}`);
  }
  return files;
}

/**
 * Makes a call and returns its changes. Records are noted as they reach storage, because a lock is
 * already gone when its call returns.
 */
export async function observe<Result>(
  { address, key, folder }: Fixture,
  call: () => Promise<Result>,
) {
  const filesBefore = filesIn(folder);
  const stores = mock.method(DurableStorage.prototype, 'applyBatch').mock;
  const drops = mock.method(HintStore.prototype, 'dropHints').mock;
  const result = await call().finally(() => {
    stores.restore();
    drops.restore();
  });
  const changes: Change[] = [];
  for (const stored of stores.calls.flatMap(({ arguments: [records] }) => records)) {
    const name = Buffer.from(stored.key).toString();
    // An earlier call may still be cleaning up its own keys.
    if (/key\d+x/.test(name) && !name.includes(key)) continue;
    // A transaction's decision is a new key that no user owns or sees.
    if (isDecisionKey(stored.key)) continue;
    changes.push({ kind: 'key', name, expireTimeMs: stored.record.value?.expireTimeMs });
  }
  const files = filesIn(folder);
  for (const name of new Set([...filesBefore.keys(), ...files.keys()]))
    if (files.get(name) !== filesBefore.get(name)) changes.push({ kind: 'file', name });
  if (drops.callCount() > 0) changes.push({ kind: 'node', name: 'hints' });
  if (await isRingPaused(address)) changes.push({ kind: 'node', name: 'ring' });
  return { result, changes };
}

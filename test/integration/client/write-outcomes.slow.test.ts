/** Fails every changing call after it has taken effect, and checks what its caller is told. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it, mock, type TestContext } from 'node:test';
import { ChangeRingRequest } from '../../../generated/quorate/v1/cluster.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { allCommands } from '../../../src/cli/all-commands.ts';
import { noVersion } from '../../../src/cli/backup/formats/import-item.ts';
import { clientCommands } from '../../../src/cli/commands/client-commands.ts';
import { runLine } from '../../../src/cli/console/console-line.ts';
import { ConsoleSession } from '../../../src/cli/console/console-session.ts';
import { openCoordinator } from '../../../src/cli/framework/coordinator-selector.ts';
import { commandLineSession } from '../../../src/cli/framework/session.ts';
import { QuorateClient } from '../../../src/client/index.ts';
import { parseTarget } from '../../../src/model/target.ts';
import { silentLogger } from '../../../src/runtime/logger.ts';
import { httpRoutes } from '../../../src/server/api/http/routes/routes.ts';
import { ResponseQuota } from '../../../src/server/api/request/response-quota.ts';
import { BackgroundTask } from '../../../src/server/process/background-task.ts';
import { ringActions } from '../../../src/wire/cluster-proto.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { callInJson } from '../../support/client/call-rpc.ts';
import { FailingNode, type Fault } from '../../support/cluster/failing-node.ts';
import { isLong } from '../../support/long-suite.ts';
import { connectStreamError } from '../../support/network/connect-call.ts';
import { SingleReplicaEngine } from '../../support/network/http-test-server.ts';
import { mainPath, runCli, temporaryFolder } from '../../support/processes.ts';
import * as table from './changing-calls.ts';

const faults: Record<string, Fault> = {
  'an unexpected exception': { inHandler: new Error('injected') },
  'an error that states no outcome': { inHandler: new QuorateError('NOT_ENOUGH_REPLICAS') },
  'a refusal by a later layer': { inLayer: QuorateError.overloaded({}) },
};

const folder = temporaryFolder();
let node: FailingNode;
let stop: () => Promise<void>;
let pipelined: QuorateClient;
let unary: QuorateClient;
let fixtures = 0;

function changeRing(action: keyof typeof ringActions, more = {}) {
  const request = ChangeRingRequest.fromPartial({ action: ringActions[action], ...more });
  return node.handlers.changeRing(request, { timeoutMs: 10_000 });
}

before(async () => {
  ({ node, stop } = await FailingNode.start());
  // Without its driver, the ring change stays under way.
  mock.method(BackgroundTask.prototype, 'start', () => undefined);
  const zones = 'replica0=a';
  await changeRing('zone', { zones, planId: (await changeRing('zone', { zones })).planId });
  const url = `quorate://${node.address}`;
  pipelined = await QuorateClient.connect(url, { timeoutMs: 10_000 });
  unary = await QuorateClient.connect(url, { timeoutMs: 10_000, pipelining: false });
});

after(async () => {
  await Promise.all([pipelined.close(), unary.close()]);
  await stop();
  folder.remove();
});

async function callRpc(target: string, path: string, request: unknown): Promise<unknown> {
  for await (const each of callInJson(path.slice(1), request, { target, timeoutMs: 10_000 }))
    return each;
  return undefined;
}

async function prepare(): Promise<table.Fixture> {
  const key = `key${++fixtures}x`;
  const file = join(folder.path, 'keys.csv');
  const rows = Array.from({ length: 100 }, (_, index) => `${key}/${index},new\n`);
  writeFileSync(file, `key,value\n${rows.join('')}`);
  const [{ version }, grant] = await Promise.all([
    pipelined.put(key, '1'),
    callRpc(node.address, methods.acquire.path, { name: `${key}/held` }),
    pipelined.put(`${key}:a`, '1'),
    pipelined.put(`${key}:b`, '1'),
    changeRing('resume'),
  ]);
  return { key, version, file, lease: (grant as { lease: string }).lease };
}

/** Declares a test of a call under each fault. The call resolves to whether it was told "unknown". */
function check(
  name: string,
  call: (fixture: table.Fixture) => Promise<unknown>,
  steps?: 'several steps',
) {
  const all = { ...faults, ...(steps && { 'a refusal of the next step': {} }) };
  it(name, async () => {
    for (const [cause, fault] of Object.entries(all)) {
      const fixture = await prepare();
      const key = name.startsWith('bench') ? ':bench:' : fixture.key;
      const { result, writes } = await node.during(fault, key, () => call(fixture));
      assert.deepEqual({ cause, writes, result }, { cause, writes: 1, result: 'unknown' });
    }
  });
}

/** Describes an outcome, so that a failed test shows what the caller was told. */
const told = (isUnknown: boolean, report: unknown) => (isUnknown ? 'unknown' : String(report));

const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'success',
    (error) => told(error.mayHaveApplied === true, error),
  );

async function outcomeOverHttp(path: string, init: RequestInit) {
  const response = await fetch(`http://${node.address}${path}`, init);
  const body = await response.text();
  const isUnknown = JSON.parse(body || '{}').mayHaveApplied === true;
  return told(isUnknown && !response.headers.has('retry-after'), `${response.status} ${body}`);
}

const outcomeOfCommand = (code: number | null, output: string) =>
  told(code === 5 && !/nothing was/.test(output), `exit code ${code}: ${output}`);

async function outcomeInConsole(line: string) {
  const said: string[] = [];
  const commandLine = {
    ...commandLineSession,
    print: () => undefined,
    say: (line: string) => said.push(line),
  };
  const session = new ConsoleSession(
    {
      open: (to, onMoved) => openCoordinator(parseTarget(to), {}, onMoved),
      credentials: {},
      commandLine,
    },
    node.address,
  );
  const code = await runLine(session, line).finally(() => session.close());
  return outcomeOfCommand(code, said.join('\n'));
}

function rowsOf<Row>(rows: Record<string, readonly Row[]>) {
  return Object.entries(rows).flatMap(([name, variants]) =>
    variants.map((row, index) => ({ name, title: `${name} ${index + 1}`, row })),
  );
}

describe('the table of changing calls', () => {
  const assertLists = (rows: object, others: readonly string[], names: readonly string[]) =>
    assert.deepEqual([...Object.keys(rows), ...others].sort(), names.toSorted());

  it('lists every RPC, in agreement with the method table', () => {
    assertLists(table.rpcs, table.readOnlyRpcs, Object.keys(methods));
    for (const [name, { isWrite }] of Object.entries(methods))
      assert.equal(name in table.rpcs, isWrite, name);
  });

  it('lists every HTTP route', () => {
    const components = { engine: new SingleReplicaEngine(), logger: silentLogger, metrics: {} };
    const names = httpRoutes(components as never).map(({ method, path }) => `${method} ${path}`);
    const isCovered = (name: string) => /^GET |^POST \/(quorate|grpc\.reflection)\./.test(name);
    assertLists(table.routes, names.filter(isCovered), names);
  });

  it('lists every method of the typed client', () => {
    // Only views have `clear`.
    const names = [...Object.getOwnPropertyNames(QuorateClient.prototype), 'clear'];
    assertLists(table.clientCalls, table.readOnlyClientCalls, names);
  });

  it('lists every command', () => {
    const names = allCommands.map(({ names: [name] }) => name);
    assertLists(table.commands, table.readOnlyCommands, names);
  });
});

describe('a call that fails after a write reports an unknown outcome', () => {
  for (const { name, title, row: requestOf } of rowsOf(table.rpcs)) {
    const { path, responseStream } = methods[name as keyof typeof methods];
    check(`${title} over gRPC`, (fixture) =>
      outcomeOf(callRpc(node.address, path, requestOf(fixture))),
    );
    check(`${title} over gRPC through a worker`, (fixture) =>
      outcomeOf(callRpc(node.workerAddress, path, requestOf(fixture))),
    );
    check(`${title} over Connect`, async (fixture) => {
      const request = requestOf(fixture);
      const headers = { 'content-type': 'application/json' };
      if (!responseStream)
        return outcomeOverHttp(path, { method: 'POST', headers, body: JSON.stringify(request) });
      const metadata = await connectStreamError(`http://${node.address}${path}`, request);
      return told(metadata?.mayHaveApplied === 'true', JSON.stringify(metadata));
    });
  }

  for (const { name, title, row: requestOf } of rowsOf(table.routes)) {
    check(`${title} over HTTP`, (fixture) => {
      const [path, init] = requestOf(fixture);
      return outcomeOverHttp(path, { method: name.replace(/ .*/, ''), ...init });
    });
  }

  for (const { title, row } of rowsOf({ ...table.clientCalls, ...table.adapterCalls })) {
    const [call, steps] = row;
    check(`${title} in a pipeline`, (fixture) => outcomeOf(call(pipelined, fixture)), steps);
    check(`${title} without pipelining`, (fixture) => outcomeOf(call(unary, fixture)), steps);
  }

  for (const { name, title, row } of rowsOf(table.commands)) {
    const [argumentsOf, steps] = row;
    const inShell = async (fixture: table.Fixture) => {
      const words = [name, '-s', node.address, ...argumentsOf(fixture).split(' ')];
      const { code, stderr } = await runCli(words, { env: { QUORATE_TIMEOUT: '10s' } });
      return outcomeOfCommand(code, stderr);
    };
    // The benchmark retries each key for seconds.
    if (name === 'bench' && !isLong) continue;
    check(`${title} on the command line`, inShell, steps);
    if (!clientCommands.some(({ names }) => names[0] === name)) continue;
    const inConsole = (fixture: table.Fixture) =>
      outcomeInConsole(`${name} ${argumentsOf(fixture)} --timeout 10s`);
    check(`${title} in the console`, inConsole, steps);
  }
});

describe('a write is acknowledged although the response quota is nearly full', () => {
  function leaveRoomFor(context: TestContext, bytesMax: number) {
    const hasCapacity = (bytes: number) => bytes <= bytesMax;
    context.mock.method(ResponseQuota.prototype, 'hasCapacityFor', hasCapacity);
  }

  it('if it stores a large JSON value conditionally in a pipeline', async (context) => {
    leaveRoomFor(context, 512 * 1024);
    const padding = 'x'.repeat(200_000);
    assert.equal((await pipelined.put('large', { padding }, { ifAbsent: true })).applied, true);
    await pipelined.update<{ count: number }>('counted', (old) => {
      return { count: (old?.count ?? 0) + 1, padding };
    });
    assert.equal((await unary.get<{ count: number }>('counted'))?.count, 1);
  });

  it('if it is an import with a long response over Connect', async (context) => {
    leaveRoomFor(context, 64 * 1024);
    const entries = Array.from({ length: 5_000 }, (_, index) => {
      return { textKey: `imported:${index}`, value: '', version: noVersion };
    });
    const response = await fetch(`http://${node.address}${methods.importEntries.path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'connect-timeout-ms': '30000' },
      body: JSON.stringify({ asNew: true, entries }),
    });
    const body = await response.text();
    assert.deepEqual([response.status, body.length > 64 * 1024], [200, true], body.slice(0, 200));
  });
});

it('a command finishes its writes although its output is closed', async () => {
  const keys = Array.from({ length: 20 }, (_, index) => `piped:${index}`);
  await pipelined.putMany(keys.map((key) => [key, '1'] as const));
  const command = spawn(process.execPath, [mainPath, 'delete', '-s', node.address, ...keys]);
  command.stdout.destroy();
  assert.deepEqual(await once(command, 'exit'), [0, null]);
  assert.deepEqual((await pipelined.getMany(keys)).filter(Boolean), []);
});

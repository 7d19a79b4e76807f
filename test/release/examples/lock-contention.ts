/** Lets processes of every client contend for one lock while durable nodes are killed in turn. */
import assert from 'node:assert/strict';
import { Console } from 'node:console';
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ProcessCluster, startCluster, until } from '../../support/processes.ts';
import type { ProgramCommand } from './jobs-program.ts';
import { type LockEvent, LockHolders } from './lock-holders.ts';

const durationMs = 120_000;
const shortHoldSeconds = 0.05;
/** Longer than the examples' TTL of 5 s. */
const longHoldSeconds = 6;

export async function checkContention(
  context: TestContext,
  commands: Readonly<Record<string, ProgramCommand>>,
): Promise<void> {
  const cluster = await startCluster({ nodes: 3, isDurable: true });
  context.after(() => cluster.stop());
  using holders = new LockHolders(cluster);
  const names = Object.entries(commands).flatMap(([kind, command]) =>
    [`${kind} 1`, `${kind} 2`].map((name) => {
      holders.start(name, command);
      holders.hold(name, shortHoldSeconds);
      return name;
    }),
  );
  const isIdle = (name: string) => ['done', 'lost'].includes(holders.stateOf(name) ?? '');
  await until('every process has had the lock', () => names.every(isIdle), 60_000);

  const startMs = performance.now();
  const endMs = startMs + durationMs;
  /** Each process makes one long hold, and these are spread over the run. */
  async function contend(name: string, index: number): Promise<void> {
    let longAtMs = startMs + (index * durationMs) / (names.length + 1);
    const grants = () => holders.events().filter((e) => e.holder === name && e.type === 'working');
    while (performance.now() < endMs) {
      const isLong = performance.now() >= longAtMs;
      if (isLong) longAtMs = Infinity;
      const before = grants().length;
      holders.hold(name, isLong ? longHoldSeconds : shortHoldSeconds);
      await until(`${name} gets the lock`, () => grants().length > before && isIdle(name), 60_000);
    }
  }
  const killing = killInTurn(cluster, endMs);
  // Wait for the last restart even after a failure, or the node would outlive the test.
  const tasks = [killing, ...names.map(contend)];
  await Promise.allSettled(tasks);
  await Promise.all(tasks);

  const events = holders.events();
  const rows = names.map((name) => summarize(events, name));
  new Console(process.stdout).table(
    Object.fromEntries(names.map((name, index) => [name, rows[index]])),
  );
  context.diagnostic(`${await killing} nodes killed; ${describeHandoffs(events)}`);
  assertExclusive(events);
  for (const [index, { overtakenInOneWait, longestHoldMs }] of rows.entries()) {
    assert.ok(overtakenInOneWait <= 2 * names.length, `${names[index]} starved`);
    assert.ok(longestHoldMs > 5_000, `${names[index]} never kept the lock beyond its TTL`);
  }
}

/** @returns the number of kills. */
async function killInTurn(cluster: ProcessCluster, endMs: number): Promise<number> {
  let kills = 0;
  while (performance.now() < endMs) {
    const node = cluster.names[kills++ % cluster.names.length] ?? '';
    await cluster.kill(node);
    await sleep(2_000);
    await cluster.restart(node);
    await cluster.untilMet(cluster.names, 30_000);
    await sleep(2_000);
  }
  return kills;
}

function assertExclusive(events: readonly LockEvent[]): void {
  let current: string | undefined;
  let lastToken = '';
  for (const { holder, type, token } of events) {
    if (type === 'stopped') current = undefined;
    if (type !== 'working') continue;
    assert.equal(current, undefined, `two holders: ${current} and ${holder}`);
    assert.ok(token > lastToken, `${holder} got token ${token} after ${lastToken}`);
    current = holder;
    lastToken = token;
  }
}

/** A waiter is overtaken by each grant to a process that began to wait after it. */
function summarize(events: readonly LockEvent[], name: string) {
  const waitsMs: number[] = [];
  const holdsMs: number[] = [];
  const overtakes: number[] = [];
  const laterWaiters = new Set<string>();
  let overtaken = 0;
  let previousMs = 0;
  for (const { holder, type, seenMs } of events) {
    if (holder !== name) {
      if (type === 'waiting') laterWaiters.add(holder);
      if (type === 'working' && laterWaiters.has(holder)) overtaken++;
      continue;
    }
    if (type === 'stopped') holdsMs.push(seenMs - previousMs);
    if (type === 'working') {
      waitsMs.push(seenMs - previousMs);
      overtakes.push(overtaken);
    }
    laterWaiters.clear();
    overtaken = 0;
    previousMs = seenMs;
  }
  return {
    grants: waitsMs.length,
    lost: events.filter(({ holder, type }) => holder === name && type === 'lost').length,
    longestHoldMs: Math.round(Math.max(...holdsMs)),
    longestWaitMs: Math.round(Math.max(...waitsMs)),
    overtaken: overtakes.reduce((sum, count) => sum + count, 0),
    overtakenInOneWait: Math.max(...overtakes),
  };
}

/** The time from the end of one holder's work to the start of the next one's. */
function describeHandoffs(events: readonly LockEvent[]): string {
  const times = (type: string) => events.filter((e) => e.type === type).map((e) => e.seenMs);
  const stops = times('stopped');
  const gapsMs = times('working')
    .slice(1)
    .map((startMs, index) => Math.round(startMs - (stops[index] ?? startMs)))
    .sort((left, right) => left - right);
  const slow = gapsMs.filter((gapMs) => gapMs > 1_000);
  return `median handoff ${gapsMs[gapsMs.length >> 1]} ms; over 1 s: [${slow.join(', ')}] ms`;
}

/** Inputs and checks that the probes share. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { padded, times } from '../limits/dataset.ts';
import type { Input, ProbeScope } from './probe.ts';

const callsInFlight = 64;

export function keyAt(prefix: string, index: number): string {
  return `${prefix}${padded(index, 7)}`;
}

export function keysOf({ prefix, size }: Input): string[] {
  return times(size, (index) => keyAt(prefix, index));
}

/** Stores the keys of a measurement. */
export function loadKeys(scope: ProbeScope): Promise<void> {
  return scope.stage.load(scope, keysOf(scope));
}

/** An object whose JSON text has about `bytes` bytes, in members with a few kinds of values. */
export function documentOf(bytes: number): Record<string, { id: number; tags: string[] }> {
  const memberBytes = 50;
  return Object.fromEntries(
    times(Math.ceil(bytes / memberBytes), (index) => [
      keyAt('item', index),
      { id: 100_000 + index, tags: ['café', 'b"c'] },
    ]),
  );
}

export function lines(count: number, lineAt: (index: number) => string): string {
  return times(count, (index) => `${lineAt(index)}\n`).join('');
}

/** Writes a file into the folder in which commands run. @returns its name. */
export function write({ folder }: ProbeScope, name: string, content: string): string {
  writeFileSync(join(folder, name), content);
  return name;
}

/** Asserts how often `part` occurs in `text`. */
export function assertCount(text: string | Buffer, part: string, count: number): void {
  assert.equal(String(text).split(part).length - 1, count, `expected ${count} times ${part}`);
}

/** Adds up `weigh` over the items, without keeping them. It stops when it has reached `enough`. */
export async function tally<Item>(
  items: AsyncIterable<Item>,
  weigh: (item: Item) => number = () => 1,
  enough = Number.POSITIVE_INFINITY,
): Promise<number> {
  let sum = 0;
  for await (const item of items) {
    sum += weigh(item);
    if (sum >= enough) break;
  }
  return sum;
}

export async function repeat(count: number, step: (index: number) => Promise<unknown>) {
  for (let index = 0; index < count; index++) await step(index);
}

/** Calls `call` for each key, with a bounded number of calls in flight. */
export async function inParallel(keys: readonly string[], call: (key: string) => Promise<unknown>) {
  const remaining = keys.values();
  const work = async () => {
    for (const key of remaining) await call(key);
  };
  await Promise.all(times(callsInFlight, work));
}

/** Starts `call` for all keys of a measurement at once, and asserts that each returns `expected`. */
export async function assertEach(
  input: Input,
  expected: unknown,
  call: (key: string) => Promise<unknown>,
): Promise<void> {
  for (const result of await Promise.all(keysOf(input).map((key) => call(key)))) {
    assert.deepEqual(result, expected);
  }
}

/**
 * Passes each input to each writing operation in each interface. The input must take effect, or be
 * refused by name with nothing written.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { skipUnlessLong } from '../../support/long-suite.ts';
import { clientCallers, httpCallers, rpcCallers } from './api-callers.ts';
import { commandCallers } from './command-callers.ts';
import { type Caller, type Input, inputs } from './inputs.ts';
import { observe, prepare, useNodes } from './observed-node.ts';

async function call(caller: Caller, input?: Input) {
  const fixture = await prepare(caller.title);
  const { client, key } = fixture;
  if (input?.needsAbsentKey?.test(caller.title))
    await client.deleteMany([key, `${key}:a`, `${key}:b`]);
  const startMs = Date.now();
  const { result, changes } = await observe(
    fixture,
    caller.prepare(fixture, input?.spell(fixture)),
  );
  return { ...result, changes, shows: (each: Input) => each.isApplied(changes, key, startMs) };
}

/** Without an input, the call succeeds and writes, and shows the effect of no input. */
async function checkControl(caller: Caller): Promise<void> {
  const { error, shows } = await call(caller);
  const effects = inputs.filter(shows).map(({ name }) => name);
  assert.deepEqual({ error, effects }, { error: undefined, effects: [] });
}

/** Returns a description of the defect, if the call mishandles the input. */
async function defectOf(caller: Caller, input: Input): Promise<string | undefined> {
  const spellings = input.spell({ key: '', otherVersion: '' });
  if (caller.isExempt?.(spellings)) return undefined;
  const { error, changes, shows } = await call(caller, input);
  const changed = JSON.stringify(changes.slice(0, 3));
  if (error !== undefined) {
    if (changes.length > 0) return `refused after changing ${changed}: ${error}`;
    return input.mention.test(error) ? undefined : `failed for another reason: ${error}`;
  }
  return shows(input) ? undefined : `ignored, changing ${changed}`;
}

describe('a write ignores no input', () => {
  useNodes();
  // Commands come first, because those that copy all data are quicker on a small node.
  for (const caller of [commandCallers, clientCallers, httpCallers, rpcCallers].flatMap((list) =>
    list(),
  )) {
    // Every run of the benchmark warms up for two seconds.
    const skip = caller.title.startsWith('bench') && skipUnlessLong;
    it(caller.title, { skip }, async () => {
      if (!caller.sharesControl) await checkControl(caller);
      const defects: string[] = [];
      for (const input of inputs) {
        const defect = await defectOf(caller, input);
        if (defect !== undefined) defects.push(`${input.name}: ${defect}`);
      }
      assert(defects.length === 0, defects.join('\n'));
    });
  }
});

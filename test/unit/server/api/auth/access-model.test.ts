/** Compares the authorizer with a model in which a key is allowed if it starts with a granted prefix. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { formatHex, startsWith } from '../../../../../src/base/bytes.ts';
import { QuorateError } from '../../../../../src/base/quorate-error.ts';
import { parseUsers } from '../../../../../src/config/users-file.ts';
import { everything, isWithin, type KeyRange } from '../../../../../src/model/key-range.ts';
import type { ListQuery } from '../../../../../src/model/range-request.ts';
import { silentLogger as logger } from '../../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { Audit } from '../../../../../src/server/api/auth/audit.ts';
import { Authorizer } from '../../../../../src/server/api/auth/authorizer.ts';
import { Users } from '../../../../../src/server/api/auth/users.ts';
import type { Handlers } from '../../../../../src/server/api/request/engine.ts';
import { hashOf } from '../../../../../src/tls/secret.ts';
import { fc } from '../../../../support/fast-check.ts';
import { fakeConnection } from '../../../../support/network/fake-connection.ts';

type Verb = 'read' | 'write';
type Keyed = { readonly key: Uint8Array };

interface Policy {
  readonly grants: readonly { role: string; verbs: readonly Verb[]; prefix: Uint8Array }[];
  /** The caller's roles. */
  readonly roles: readonly string[];
}

function allows({ grants, roles }: Policy, verb: Verb, key: Uint8Array): boolean {
  return grants.some(
    ({ role, verbs, prefix }) =>
      roles.includes(role) && verbs.includes(verb) && startsWith(key, prefix),
  );
}

function usersOf({ grants, roles }: Policy): Users {
  const lines = grants.map(
    ({ role, verbs, prefix }) =>
      `role ${role} ${verbs} ${prefix.length === 0 ? '' : `hex:${formatHex(prefix)}`}`,
  );
  const defined = new Set(grants.map(({ role }) => role));
  const own = ['status', ...roles.filter((role) => defined.has(role))];
  lines.push(`user web ${own} sha256:${hashOf('token')}`);
  return new Users(parseUsers(lines.join('\n'), ''), 'cluster');
}

type Responses = AsyncIterable<{ entries?: Keyed[]; changes?: Keyed[]; isRestart?: boolean }>;

/** Guards an engine that has the sorted `keys`, and sends one key in each response. */
function guard(policy: Policy, keys: readonly Uint8Array[]) {
  const clock = new SystemClock();
  const users = { current: usersOf(policy) };
  const audit = new Audit({ clock, logger });
  const done = () => [];
  const engine = {
    ...{ get: done, put: done, delete: done, increment: done, expire: done },
    ...{ acquire: done, renew: done, release: done },
    *list({ range, limit, isReverse }: ListQuery) {
      const found = keys.filter((key) => isWithin(key, range));
      for (const key of (isReverse ? found.reverse() : found).slice(0, limit))
        yield { entries: [{ key }] };
    },
    *watch({ range }: ListQuery) {
      for (const key of keys) if (isWithin(key, range)) yield { changes: [{ key }] };
    },
  };
  const handlers = new Authorizer({ clock, users, audit, drain: () => assert.fail() }).guarded(
    engine as unknown as Handlers,
  );
  const context = {
    caller: () => ({ authorization: 'Bearer token', connection: fakeConnection() }),
  };
  const call = (name: keyof typeof engine, request: object) =>
    handlers[name](request as never, context as never) as unknown as Responses;
  return { users, call };
}

/** The keys that a call delivers, with the words `restart` and `denied` where those happen. */
async function outcomeOf(call: () => Responses, onResponse = (): void => {}): Promise<string[]> {
  const seen: string[] = [];
  try {
    for await (const { entries, changes, isRestart } of call()) {
      if (isRestart) seen.push('restart');
      seen.push(...(entries ?? changes ?? []).map(({ key }) => formatHex(key)));
      onResponse();
    }
  } catch (error: unknown) {
    assert.equal(QuorateError.from(error).code, 'PERMISSION_DENIED');
    seen.push('denied');
  }
  return seen;
}

/** Adjacent bytes make ranges touch, and 0xff makes the end of a prefix carry. */
const alphabet = [0x00, 0x01, 0xfe, 0xff];
const bytesOf = (minLength: number, maxLength: number) =>
  fc
    .array(fc.constantFrom(...alphabet), { minLength, maxLength })
    .map((bytes) => Buffer.from(bytes));
const keysUnder = (prefix: readonly number[]): Uint8Array[] => [
  Buffer.from(prefix),
  ...(prefix.length === 3 ? [] : alphabet.flatMap((byte) => keysUnder([...prefix, byte]))),
];
/** Sorted. A range that overlaps a grant has one of these keys in common with it. */
const keys = keysUnder([]);

const roleNames = fc.constantFrom('a', 'b', 'c', 'd');
const policies: fc.Arbitrary<Policy> = fc.record({
  grants: fc.array(
    fc.record({
      role: roleNames,
      verbs: fc.array(fc.constantFrom<Verb>('read', 'write'), { minLength: 1, maxLength: 3 }),
      prefix: fc.oneof({ arbitrary: bytesOf(1, 3), weight: 20 }, bytesOf(0, 0)),
    }),
    { maxLength: 24, size: 'max' },
  ),
  roles: fc.array(roleNames, { minLength: 1, maxLength: 4 }),
});
const ranges: fc.Arbitrary<KeyRange> = fc.record({
  start: bytesOf(0, 3),
  end: fc.option(bytesOf(1, 3), { nil: undefined, freq: 3 }),
});
const runs = { numRuns: 400 };

function readable(policy: Policy, range: KeyRange): string[] {
  return keys.filter((key) => isWithin(key, range) && allows(policy, 'read', key)).map(formatHex);
}

describe('the authorizer', () => {
  it('allows a request for one key exactly if prefixes grant every verb that it needs', async () => {
    const both = ['read', 'write'] as const;
    const requests = [
      ['get', { kind: 'get' }, ['read']],
      ['put', { kind: 'put' }, ['write']],
      ['delete', { kind: 'delete' }, ['write']],
      ['put', { kind: 'put', change: {} }, both],
      ['delete', { kind: 'delete', change: {} }, both],
      ['increment', { kind: 'increment' }, both],
      ['expire', { kind: 'expire' }, both],
      ['acquire', {}, both],
      ['renew', {}, both],
      ['release', {}, both],
    ] as const;
    const property = fc.property(policies, bytesOf(1, 4), async (policy, key) => {
      const { call } = guard(policy, keys);
      for (const [name, fields, verbs] of requests) {
        const expected = verbs.every((verb) => allows(policy, verb, key)) ? [] : ['denied'];
        assert.deepEqual(await outcomeOf(() => call(name, { ...fields, key })), expected, name);
      }
    });
    await fc.assert(property, runs);
  });

  it('lists and watches exactly the readable keys, and denies a range that has none', async () => {
    const limits = fc.option(fc.integer({ min: 1, max: 20 }), { nil: undefined });
    const queries = fc.record({ range: ranges, limit: limits, isReverse: fc.boolean() });
    const property = fc.property(policies, queries, async (policy, query) => {
      const { call } = guard(policy, keys);
      const all = readable(policy, query.range);
      const expected = all.length === 0 ? ['denied'] : all;
      assert.deepEqual(await outcomeOf(() => call('watch', { range: query.range })), expected);
      const listed = (query.isReverse ? expected.toReversed() : expected).slice(0, query.limit);
      assert.deepEqual(await outcomeOf(() => call('list', query)), listed);
    });
    await fc.assert(property, runs);
  });

  it('applies a new users file to the next response of a list or watch', async () => {
    const reached = new Set<string>();
    const property = fc.property(policies, policies, ranges, async (old, next, range) => {
      const [before, after] = [readable(old, range), readable(next, range)];
      fc.pre(before.length > 1);
      const run = (name: 'list' | 'watch', replacement: Policy) => {
        const { users, call } = guard(old, keys);
        const replaced = usersOf(replacement);
        return outcomeOf(
          () => call(name, { range }),
          () => Object.assign(users, { current: replaced }),
        );
      };
      assert.deepEqual(await run('watch', old), before);
      const [first, ...rest] = before;
      const kept = after.length === 0 ? ['denied'] : rest.filter((key) => after.includes(key));
      assert.deepEqual(await run('list', next), [first, ...kept]);
      const watched = await run('watch', next);
      const restart = watched.indexOf('restart');
      const outcome = after.length === 0 ? 'denied' : restart === -1 ? 'continued' : 'restarted';
      reached.add(outcome);
      if (outcome === 'restarted') assert.deepEqual(watched.slice(restart + 1), after);
      else if (outcome === 'continued') assert.deepEqual([watched, after], [before, before]);
      else
        assert.deepEqual(
          watched.filter((key) => key !== first),
          ['denied'],
        );
    });
    await fc.assert(property, runs);
    assert.ok(reached.has('denied') && reached.has('restarted'));
  });

  it('does not repeat its work on 10,000 roles for each response', async () => {
    const prefixes = Array.from({ length: 10_000 }, (_, index) => Buffer.from(`${10_000 + index}`));
    const grants = prefixes.map((prefix) => ({
      role: `r${prefix}`,
      verbs: ['read' as const],
      prefix,
    }));
    const { call } = guard({ grants, roles: grants.map(({ role }) => role) }, prefixes);
    const watched = await outcomeOf(() => call('watch', { range: everything }));
    assert.deepEqual(watched, prefixes.map(formatHex));
  });
});

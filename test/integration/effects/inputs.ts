/** The inputs that a write must not ignore, with their effect and their spelling in each interface. */
import type { Change, Fixture } from './observed-node.ts';

export interface Spellings {
  /** An option of the typed client. */
  readonly option: object;
  /** A field of an RPC's request. */
  readonly field: object;
  /** A flag, variable or config key. */
  readonly setting: readonly [name: string, value: string];
  /** A query parameter or header. HTTP defines no prefix or dry run for a write. */
  readonly http?: { readonly query?: object; readonly headers?: object };
}

export interface Input {
  readonly name: string;
  readonly spell: (values: Pick<Fixture, 'key' | 'otherVersion'>) => Spellings;
  /** Matches a refusal that is about this input. */
  readonly mention: RegExp;
  /** Whether the changes of a call that started at `startMs` show the input's effect. */
  readonly isApplied: (changes: readonly Change[], key: string, startMs: number) => boolean;
  /** Matches the operations whose key must be absent for the input to matter. */
  readonly needsAbsentKey?: RegExp;
}

const ttlMs = 3_000_000;
/** Lease expiry times are rounded. */
const toleranceMs = 60_000;
const expireTime = '2999-01-01T00:00:00Z';

const noWrite = {
  isApplied: (changes: readonly Change[]) => changes.length === 0,
} as const;

export const inputs: readonly Input[] = [
  {
    name: 'a TTL',
    spell: () => {
      const ttl = `${ttlMs / 1_000}s`;
      return { option: { ttlMs }, field: { ttl }, setting: ['ttl', ttl], http: { query: { ttl } } };
    },
    mention: /ttl/i,
    isApplied: (changes, _key, startMs) =>
      changes.some(({ expireTimeMs = 0 }) => {
        const writeMs = expireTimeMs - ttlMs;
        return writeMs > startMs - toleranceMs && writeMs < Date.now() + toleranceMs;
      }),
    // As documented, an increment sets a TTL only when it creates the counter.
    needsAbsentKey: /increment/,
  },
  {
    name: 'an expiry time',
    spell: () => ({
      option: { expireTimeMs: Date.parse(expireTime) },
      field: { expireTime },
      setting: ['expire-time', expireTime],
      http: { query: { 'expire-time': expireTime } },
    }),
    mention: /expire.?time/i,
    isApplied: (changes) => changes.some((each) => each.expireTimeMs === Date.parse(expireTime)),
  },
  {
    name: 'a wrong version',
    spell: ({ otherVersion }) => ({
      option: { ifVersion: otherVersion },
      field: { ifVersion: otherVersion },
      setting: ['if-version', otherVersion],
      http: { headers: { 'if-match': `"${otherVersion}"` } },
    }),
    mention: /if.?(version|match)/i,
    ...noWrite,
  },
  {
    name: 'if absent',
    spell: () => ({
      option: { ifAbsent: true },
      field: { ifAbsent: true },
      setting: ['if-absent', 'true'],
      http: { headers: { 'if-none-match': '*' } },
    }),
    mention: /if.?(absent|none-match)|cannot be conditional/i,
    ...noWrite,
  },
  {
    name: 'if present',
    spell: () => ({
      option: { ifPresent: true },
      field: { ifPresent: true },
      setting: ['if-present', 'true'],
      http: { headers: { 'if-match': '*' } },
    }),
    mention: /if.?(present|match)/i,
    needsAbsentKey: /./,
    ...noWrite,
  },
  {
    name: 'a level',
    spell: () => ({
      option: { consistency: 'THREE' },
      field: { consistency: 'THREE' },
      setting: ['consistency', 'THREE'],
      http: { query: { consistency: 'THREE' } },
    }),
    mention: /consistency|CONSISTENCY|THREE/,
    // One node cannot satisfy THREE, so the level shows as a refusal.
    isApplied: () => false,
  },
  {
    name: 'a prefix',
    spell: ({ key }) => {
      const prefix = `${key}/1`;
      return { option: { prefix }, field: { prefix }, setting: ['prefix', prefix] };
    },
    mention: /prefix/i,
    isApplied: (changes, key) =>
      changes.length > 0 && changes.every(({ name }) => name.startsWith(`${key}/1`)),
  },
  {
    name: 'a dry run',
    spell: () => ({
      option: { dryRun: true },
      field: { dryRun: true },
      setting: ['dry-run', 'true'],
    }),
    mention: /dry.?run/i,
    ...noWrite,
  },
];

/** What an interface tells its caller. An unmet condition is a result, not an error. */
export interface Reply {
  readonly error?: string | undefined;
}

/** One way to pass inputs to one writing operation. */
export interface Caller {
  readonly title: string;
  /** Sets a call up. The control call has no input. */
  readonly prepare: (fixture: Fixture, input?: Spellings) => () => Promise<Reply>;
  /** Whether another caller already makes the same control call. */
  readonly sharesControl?: boolean;
  /** Whether the input is left out. Each use states its reason. */
  readonly isExempt?: (input: Spellings) => boolean;
}

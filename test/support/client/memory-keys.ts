import { QuorateError } from '../../../src/base/quorate-error.ts';
import { anyKind } from '../../../src/client/keys/codec.ts';
import type { Change } from '../../../src/client/keys/range-options.ts';
import { type LimitedContext, withLimiter } from '../../../src/client/recipes/recipe-limiter.ts';
import type { KeyEntry, WriteOutcome } from '../../../src/client/transport/responses.ts';
import type { ConditionalKeys } from '../../../src/locks/context.ts';
import { OpenWork } from '../../../src/runtime/open-work.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../simulated-time.ts';
import { FakeResponses } from './fake-answers.ts';

/**
 * A linearizable in-memory store with conditional writes, for recipe tests in simulated time. Clock
 * skew is up to 500 ms. With `faults`, some writes get no response and may apply late or never.
 */
export class MemoryKeys {
  readonly time = new SimulatedTime();
  readonly random: SeededRandom;
  /** The fraction of writes that get no response. */
  faults = 0;
  /** Scripted outcomes of the next writes; later outcomes are random. */
  readonly fates: Fate[] = [];
  /** Simulates nodes without watch support. */
  watchFails = false;
  /** Service time per write. Writes are processed serially, even after they have timed out. */
  workMs = 0;
  #busyUntilMs = 0;
  /** How many writes were sent, and how many gets. */
  sent = 0;
  gets = 0;
  readonly #records = new Map<string, MemoryRecord>();
  #lastVersion = 0;
  #watches: {
    readonly stream: { readonly request: string; isCancelled: boolean };
    look(): void;
  }[] = [];

  constructor(seed = 1) {
    this.random = new SeededRandom(seed);
  }

  /** One process that uses the keys. */
  process(name: string): LimitedContext & { readonly clock: SimulatedHost } {
    const clock = new SimulatedHost(this.time);
    const openWork = new OpenWork();
    return withLimiter({
      clock,
      random: this.random,
      openWork,

      process: name,
      keys: this.#keysOf(clock),
    });
  }

  /** The key's current value, with expiry judged by the true time. */
  valueOf(key: string): unknown {
    return this.#read(key, 0).value;
  }

  #keysOf(host: SimulatedHost): ConditionalKeys {
    const getEntry: ConditionalKeys['getEntry'] = (key) =>
      new Promise((resolve, reject) => {
        this.gets++;
        const isLost = this.random.fraction() < this.faults;
        const afterMs = isLost ? 2_000 : 1 + this.random.below(10);
        const entry = this.#read(key, this.random.below(501) - 250);
        this.time.at(this.time.nowMs + afterMs, () =>
          host.run(() => (isLost ? reject(new QuorateError('READ_TIMEOUT')) : resolve(entry))),
        );
      });
    return {
      getEntry,
      put: async (key, value, { ifAbsent, ifVersion, ttlMs, timeoutMs }) => {
        // Reject the values that a real client rejects.
        anyKind.encode(value);
        return this.#write(host, timeoutMs, (clockMs) =>
          this.#writeIf(key, clockMs, ifAbsent ? undefined : ifVersion, {
            value: structuredClone(value),
            expireTimeMs: this.time.nowMs + clockMs + ttlMs,
          }),
        );
      },
      delete: (key, { ifVersion }) =>
        this.#write(host, undefined, (clockMs) =>
          this.#writeIf(key, clockMs, ifVersion, { value: undefined, expireTimeMs: undefined }),
        ),
      watch: ({ key }, { signal }) => this.#watch(host, key, signal),
    };
  }

  #watch(
    host: SimulatedHost,
    key: string,
    signal: AbortSignal | undefined,
  ): FakeResponses<string, { readonly type: Change<unknown>['type'] }> {
    const stream = new FakeResponses<string, { readonly type: Change<unknown>['type'] }>(
      key,
      signal,
    );
    if (this.watchFails) stream.fail(new QuorateError('UNIMPLEMENTED'));
    const isDeaf = this.random.fraction() < this.faults;
    const look = () => {
      if (stream.isCancelled || isDeaf) return;
      const { value, expireTimeMs = 0 } = this.#read(key, 0);
      const type = value === undefined ? 'delete' : 'put';
      host.run(() => stream.send({ type }));
      if (value !== undefined) this.time.at(expireTimeMs, look);
    };
    this.#watches.push({ stream, look });
    look();
    return stream;
  }

  #write(
    host: SimulatedHost,
    timeoutMs = 2_000,
    apply: (clockMs: number) => WriteOutcome<unknown>,
  ): Promise<WriteOutcome<unknown>> {
    const { random, time } = this;
    this.sent++;
    const clockMs = random.below(501) - 250;
    const fate =
      this.fates.shift() ??
      (random.fraction() < this.faults
        ? random.pick<Fate>(['late', 'lost', 'unheard'])
        : 'answered');
    return new Promise((resolve, reject) => {
      const settle = (afterMs: number, end: () => void) =>
        time.at(time.nowMs + afterMs, () => host.run(end));
      this.#busyUntilMs = Math.max(this.#busyUntilMs, time.nowMs) + this.workMs;
      const queuedMs = this.#busyUntilMs - time.nowMs;
      const isAnswered = fate === 'answered' && queuedMs < timeoutMs;
      if (!isAnswered) {
        const details = { mayHaveApplied: true, reason: fate };
        settle(timeoutMs, () => reject(new QuorateError('WRITE_TIMEOUT', details)));
      }
      const takesMs = fate === 'late' ? random.below(5_000) : 1 + random.below(5);
      if (fate === 'lost') return;
      time.at(time.nowMs + queuedMs + takesMs, () => {
        const outcome = apply(clockMs);
        if (isAnswered) settle(1 + random.below(5), () => resolve(outcome));
      });
    });
  }

  /** @param ifVersion the version that must be there; the key must be absent without it. */
  #writeIf(
    key: string,
    clockMs: number,
    ifVersion: string | undefined,
    next: Omit<MemoryRecord, 'version'>,
  ): WriteOutcome<unknown> {
    const current = this.#read(key, clockMs);
    const isMet =
      ifVersion === undefined ? current.value === undefined : ifVersion === current.version;
    if (!isMet) return { applied: false, current };
    const version = String(++this.#lastVersion).padStart(9, '0');
    this.#records.set(key, { ...next, version });
    this.#watches = this.#watches.filter(({ stream }) => !stream.isCancelled);
    for (const { stream, look } of this.#watches) if (stream.request === key) look();
    return { applied: true, version, writeTimeMs: undefined, explanation: undefined };
  }

  #read(key: string, clockMs: number): KeyEntry<unknown> {
    const { version = '', value, expireTimeMs } = this.#records.get(key) ?? {};
    const hasExpired = expireTimeMs !== undefined && expireTimeMs <= this.time.nowMs + clockMs;
    return {
      version,
      value: hasExpired ? undefined : value,
      expireTimeMs,
      writeTimeMs: undefined,
      explanation: undefined,
    };
  }
}

interface MemoryRecord {
  readonly version: string;
  readonly value: unknown;
  readonly expireTimeMs: number | undefined;
}

/** Without an answer a write is applied at once, later, or never. */
type Fate = 'answered' | 'unheard' | 'late' | 'lost';

import { Latencies } from '../../../base/latencies.ts';
import { type Clock, sleep, type Timer } from '../../../runtime/clock.ts';
import { StorageError } from './storage-error.ts';
import type { StateListener, TableChange, TablesState } from './tables.ts';

/**
 * Turns many writes into few transactions, one at a time: while one is flushed the next gathers. It
 * also decides what a failure means: a full disk is a state that ends when a probe succeeds,
 * anything else is final, since a failed flush that seems to succeed on the next try may have lost
 * the pages (Rebello et al., "Can Applications Recover from fsync Failures?", 2020).
 *
 * It knows nothing of tables; the transaction itself is handed in.
 */
export interface GroupCommitOptions {
  /** Makes changes durable, all or none; rejects with NO_SPACE only if none of it is there. */
  readonly commit: (changes: readonly TableChange[]) => Promise<void>;
  /** Checks whether there is space again; a rejection counts like a commit's. */
  readonly probe: () => Promise<void>;
}

interface PendingWrite {
  readonly changes: readonly TableChange[];
  readonly onBegin: (() => void) | undefined;
  readonly resolve: () => void;
  readonly reject: (error: StorageError) => void;
}

export class GroupCommit {
  readonly #clock: Clock;
  readonly #options: GroupCommitOptions;
  readonly #listeners: StateListener[] = [];
  #pending: PendingWrite[] = [];
  #working: Promise<void> | undefined;
  #probeTimer: Timer | undefined;
  #patienceTimer: Timer | undefined;
  /** Whether somebody waits for what is pending, or it has waited long enough. */
  #isDue = false;
  /** How long each transaction took that became durable. */
  readonly commits = new Latencies();
  #state: TablesState = 'open';
  #error: StorageError | undefined;

  constructor(components: { readonly clock: Clock }, options: GroupCommitOptions) {
    this.#clock = components.clock;
    this.#options = options;
  }

  get state(): TablesState {
    return this.#state;
  }

  onState(listener: StateListener): void {
    this.#listeners.push(listener);
    if (this.#state !== 'open') listener(this.#state, this.#error);
  }

  /** @param isPatient whether it may wait for the next transaction that somebody needs. */
  write(changes: readonly TableChange[], onBegin?: () => void, isPatient = false): Promise<void> {
    if (this.#error !== undefined) return Promise.reject(this.#error);
    return new Promise((resolve, reject) => {
      this.#pending.push({ changes, onBegin, resolve, reject });
      if (!isPatient) this.#startWork();
      else this.#patienceTimer ??= this.#clock.schedule(patienceMs, () => this.#startWork());
    });
  }

  /** Throws the error that a write would be rejected with now. */
  check(): void {
    if (this.#error !== undefined) throw this.#error;
  }

  /** Enters the state that an error leads to. @returns the error that writes are rejected with. */
  fail(thrown: unknown): StorageError {
    if (this.#state === 'failed' && this.#error !== undefined) return this.#error;
    const isFull = thrown instanceof StorageError && thrown.code === 'NO_SPACE';
    const error = isFull ? thrown : new StorageError('FAILED', { cause: thrown });
    this.#enter(isFull ? 'read-only' : 'failed', error);
    return error;
  }

  /** Settles when nothing is under way; no probe follows. */
  async close(): Promise<void> {
    this.#startWork();
    while (this.#working !== undefined) await this.#working;
    this.#probeTimer?.cancel();
    this.#error ??= new StorageError('FAILED', { cause: new Error('closed') });
  }

  #startWork(): void {
    this.#patienceTimer?.cancel();
    this.#patienceTimer = undefined;
    if (this.#pending.length === 0) return;
    this.#isDue = true;
    this.#working ??= this.#work();
  }

  async #work(): Promise<void> {
    // The other writes of this turn join the first.
    await sleep(this.#clock, 0);
    while (this.#isDue) {
      const group = this.#pending;
      this.#pending = [];
      this.#isDue = false;
      for (const { onBegin } of group) onBegin?.();
      try {
        if (this.#error !== undefined) throw this.#error;
        const startMs = this.#clock.monotonicMs();
        await this.#options.commit(changesOf(group));
        this.commits.add(this.#clock.monotonicMs() - startMs);
        for (const { resolve } of group) resolve();
      } catch (thrown: unknown) {
        const error = this.#error ?? this.fail(thrown);
        for (const { reject } of group) reject(error);
      }
    }
    this.#working = undefined;
  }

  #enter(state: TablesState, error: StorageError | undefined): void {
    const isNew = state !== this.#state;
    this.#state = state;
    this.#error = error;
    this.#probeTimer?.cancel();
    if (state === 'read-only') this.#scheduleProbe();
    if (isNew) for (const listener of this.#listeners) listener(state, error);
  }

  #scheduleProbe(): void {
    this.#probeTimer = this.#clock.schedule(probeIntervalMs, () => {
      if (this.#working === undefined) this.#working = this.#probe();
      else this.#scheduleProbe();
    });
  }

  async #probe(): Promise<void> {
    try {
      await this.#options.probe();
      if (this.#state === 'read-only') this.#enter('open', undefined);
    } catch (thrown: unknown) {
      this.fail(thrown);
    }
    this.#working = undefined;
    // A listener may have written as soon as there was space.
    this.#startWork();
  }
}

function changesOf(group: readonly PendingWrite[]): readonly TableChange[] {
  const all: TableChange[] = [];
  for (const { changes } of group) for (const change of changes) all.push(change);
  return all;
}

const probeIntervalMs = 1_000;
const patienceMs = 100;

/** Executes a request through any protocol, and records exactly what the client reported. */
import { QuorateError } from '../../src/base/quorate-error.ts';
import type { Call } from '../simulation/checkers/history.ts';
import { outcomeOf, type Step, type Told, type Wish, wordsOf } from './caller.ts';

export type Entry = Pick<Call, 'text' | 'version' | 'isVersionTold'>;

type PutResult =
  | { readonly applied: true; readonly version: string }
  /** `current` is missing if the protocol does not return the value. */
  | { readonly applied: false; readonly current?: Entry };

/** The calls of one client. They throw a `QuorateError` or a {@link CallFailure}. */
export interface KeyCalls {
  get(wish: Wish): Promise<Entry>;
  /** @param expected makes the put conditional on that entry. */
  put(wish: Wish, expected?: Entry): Promise<PutResult>;
  /** @returns the version of the tombstone. */
  delete(wish: Wish): Promise<string>;
  increment(wish: Wish): Promise<Entry>;
  /** Without it, an update is one compare-and-set. @returns the version that was written. */
  update?(wish: Wish, change: (text: string | undefined) => Wish): Promise<string>;
}

/** A failure as a program without the typed client reads it from the response. */
export class CallFailure extends Error {
  readonly mayHaveApplied: boolean;

  constructor(message: string, mayHaveApplied: boolean) {
    super(message);
    this.mayHaveApplied = mayHaveApplied;
  }
}

/** The state of a conditional put, which takes several calls. */
interface Progress {
  readonly steps: Step[];
  /** The value of the write that has no outcome yet. */
  pendingText: string | undefined;
}

export async function executeWish(calls: KeyCalls, wish: Wish): Promise<Told> {
  const progress: Progress = { steps: [], pendingText: undefined };
  const common = { startMs: performance.now(), steps: progress.steps };
  try {
    return { ...common, outcome: 'ok', ...(await send(calls, wish, progress)), errors: [] };
  } catch (thrown: unknown) {
    if (!(thrown instanceof CallFailure || thrown instanceof QuorateError)) throw thrown;
    const { pendingText: text } = progress;
    const isUnsent = wish.condition !== undefined && text === undefined;
    const errors = [thrown instanceof QuorateError ? wordsOf(thrown) : thrown.message];
    return { ...common, outcome: isUnsent ? 'failed' : outcomeOf(thrown, wish), text, errors };
  }
}

async function send(calls: KeyCalls, wish: Wish, progress: Progress): Promise<Partial<Told>> {
  if (wish.kind === 'get') return calls.get(wish);
  if (wish.kind === 'add') return calls.increment(wish);
  if (wish.kind === 'delete') return { version: await calls.delete(wish) };
  if (wish.condition === 'update' && calls.update) return update(calls.update, wish, progress);
  if (wish.condition !== undefined) return compareAndSet(calls, wish, progress);
  const result = await calls.put(wish);
  if (!result.applied) throw new CallFailure('an unconditional put was rejected', false);
  return { version: result.version };
}

async function compareAndSet(calls: KeyCalls, wish: Wish, progress: Progress) {
  const read = await calls.get(wish);
  noteRead(progress, read);
  progress.pendingText = wish.text;
  const result = await calls.put(wish, read);
  if (result.applied) return { version: result.version, replaced: { text: read.text } };
  // If this read fails, the whole request is recorded as a put that was not applied.
  progress.pendingText = undefined;
  const current = result.current ?? (await calls.get(wish));
  noteRejection(progress, wish.text);
  return { ...current, isUnmet: true };
}

/**
 * Each invocation of the callback writes its own value. A later invocation means that the client took
 * the previous write as not applied, so no read may ever return that value.
 */
async function update(run: NonNullable<KeyCalls['update']>, wish: Wish, progress: Progress) {
  let replaced: Call['replaced'];
  const version = await run(wish, (text) => {
    if (progress.pendingText !== undefined) noteRejection(progress, progress.pendingText);
    noteRead(progress, { text, version: '', isVersionTold: false });
    replaced = { text };
    progress.pendingText = `${wish.text}.${progress.steps.length}`;
    return { ...wish, text: progress.pendingText };
  });
  return { version, text: progress.pendingText, replaced };
}

function noteRead({ steps }: Progress, entry: Entry): void {
  steps.push({ kind: 'get', outcome: 'ok', ...entry, endMs: performance.now() });
}

function noteRejection({ steps }: Progress, text: string): void {
  steps.push({ kind: 'put', outcome: 'failed', text, version: '', endMs: performance.now() });
}

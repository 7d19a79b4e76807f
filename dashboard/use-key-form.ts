/**
 * The state and actions of the key panel.
 *
 * The page shows a key's changes as they happen, but the user may not notice them, so a change is never
 * conditional on what is displayed. A delete is conditional on the state that the user last read or wrote.
 * A draft keeps the state from which it started.
 *
 * Invariant: only "Read it" beside a conflict of the draft, and the draft's own write, give a draft another state.
 */
import { useState } from 'preact/hooks';
import type { ConsistencyLevel } from '../src/model/consistency-level.ts';
import { deleteSeen, writeSeen } from './change-key.ts';
import { draftOf, type Edits, withEdit } from './draft.ts';
import { isError, type Verb } from './key-call.ts';
import type { DraftStore } from './use-draft.ts';
import { type Accepted, type FoundKey, useOutcome } from './use-outcome.ts';

/** The result of {@link useKeyForm}. */
export type KeyForm = ReturnType<typeof useKeyForm>;

/** @param conditions see {@link useOutcome}. */
export function useKeyForm(
  { unsaved, setUnsaved, discardIfConfirmed }: DraftStore,
  conditions: string,
  onFound: (found: FoundKey | undefined) => void,
) {
  const [verb, setVerb] = useState<Verb>(unsaved === undefined ? 'read' : 'write');
  const [level, setLevel] = useState<ConsistencyLevel>('QUORUM');
  const [{ key, prefix }, setField] = useState({ key: unsaved?.key ?? '', prefix: '' });
  const { outcome, accepted, pending, call } = useOutcome(conditions, onFound);
  const isChanging = pending === 'write' || pending === 'delete';
  const stateIn = (each: Accepted | undefined) => (each?.key === key ? each.state : undefined);
  const base = unsaved === undefined ? accepted : unsaved.base;
  const draft = draftOf(stateIn(base), unsaved?.edits);
  /** The state that the selected operation may replace. */
  const seen = stateIn(verb === 'write' ? base : accepted);

  const read = (next: string, onRead?: (state: Accepted) => void): boolean => {
    // Another key's value would replace the outcome of the pending change.
    if (isChanging) return false;
    // A draft must not become the next value of a key for which it was not written.
    if (unsaved !== undefined && unsaved.key !== next && !discardIfConfirmed()) return false;
    setField({ key: next, prefix });
    void call({ verb: 'read', key: next, level }).then((state) => state && onRead?.(state));
    return true;
  };
  const rebase = (state: Accepted) => setUnsaved((last) => last && { ...last, base: state });
  const write = async () => {
    const submitted = unsaved && { ...unsaved, key };
    setUnsaved(submitted);
    const written = await call({ verb, key, level }, (request) => writeSeen(request, seen, draft));
    if (written === undefined) return;
    // Edits that were made during the write remain unsaved.
    setUnsaved((last) => (last === submitted ? undefined : last));
    rebase(written);
  };
  // The second click of a double-click would replace "Deleted" with a failure.
  const isDeleted =
    outcome?.request.verb === 'delete' && outcome.request.key === key && !isError(outcome.result);
  const submit = () => {
    if (pending !== undefined || (verb === 'delete' && isDeleted)) return;
    if (verb === 'read') read(key);
    else if (verb === 'write') void write();
    else void call({ verb, key, level }, (request) => deleteSeen(request, seen));
  };
  /** Reads a key again. The draft may then replace the state that is read. */
  const accept = (next: string) => read(next, unsaved && rebase);
  const typeKey = (text: string) => {
    onFound(undefined);
    setField({ key: text, prefix: text });
  };
  const choose = (next: string) => {
    if (read(next)) setVerb('read');
  };
  const edit = (change: Edits) =>
    setUnsaved((last) => ({ key, base, edits: withEdit(stateIn(base), last?.edits, change) }));
  const discard = () => {
    setUnsaved(undefined);
    if (outcome !== undefined && pending === undefined)
      void call({ verb: 'read', key: outcome.request.key, level });
  };
  const state = { verb, level, key, prefix, outcome, pending, isChanging, draft, seen };
  const actions = { setVerb, setLevel, typeKey, choose, read, accept, edit, submit };
  return { ...state, ...actions, discard: unsaved && !isChanging ? discard : undefined };
}

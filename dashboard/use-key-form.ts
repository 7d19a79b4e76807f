import { useState } from 'preact/hooks';
import type { ConsistencyLevel } from '../src/model/consistency-level.ts';
import { deleteSeen, writeSeen } from './change-key.ts';
import { draftOf, type Edits, editsFor, withEdit } from './draft.ts';
import { isError, readKey, type Verb } from './key-call.ts';
import type { DraftStore } from './use-draft.ts';
import { type FoundKey, useOutcome } from './use-outcome.ts';

/** The result of {@link useKeyForm}. */
export type KeyForm = ReturnType<typeof useKeyForm>;

/** The state and actions of the key panel. */
export function useKeyForm(
  { unsaved, setUnsaved }: DraftStore,
  onFound: (found: FoundKey | undefined) => void,
) {
  const [verb, showVerb] = useState<Verb>('read');
  const [level, setLevel] = useState<ConsistencyLevel>('QUORUM');
  const [{ key, prefix }, setField] = useState({ key: '', prefix: '' });
  const { outcome, pending, seenOf, call, catchUp } = useOutcome(onFound);
  const seen = seenOf(key);
  const draft = draftOf(seen, editsFor(key, unsaved));
  const read = (next: string): boolean => {
    // Another key's value would replace the outcome of the pending change.
    if (pending === 'write' || pending === 'delete') return false;
    // A draft must not become the next value of a key for which it was not written.
    if (unsaved !== undefined && unsaved.key !== next) {
      if (unsaved.value !== undefined && !confirm('Discard your unsaved draft?')) return false;
      setUnsaved(undefined);
    }
    setField({ key: next, prefix });
    void call({ verb: 'read', key: next, level }, readKey);
    return true;
  };
  const write = async () => {
    const submitted = { ...withEdit(seen, editsFor(key, unsaved), {}), key };
    if (unsaved !== undefined) setUnsaved(submitted);
    await call({ verb, key, level }, async (request) => {
      const result = await writeSeen(request, seen, draft);
      // Edits that were made during the write remain unsaved.
      if (!isError(result)) setUnsaved((last) => (last === submitted ? undefined : last));
      return result;
    });
  };
  const submit = () => {
    if (pending !== undefined) return;
    if (verb === 'read') read(key);
    else if (verb === 'write') void write();
    else void call({ verb, key, level }, (request) => deleteSeen(request, seen));
  };
  const setVerb = (next: Verb) => {
    if (next === 'write' && unsaved === undefined) catchUp();
    showVerb(next);
  };
  const typeKey = (text: string) => {
    onFound(undefined);
    setField({ key: text, prefix: text });
  };
  const choose = (next: string) => {
    if (read(next)) showVerb('read');
  };
  const edit = (change: Edits) =>
    setUnsaved((last) => ({ ...withEdit(seen, editsFor(key, last), change), key }));
  const discard = () => {
    setUnsaved(undefined);
    catchUp();
  };
  const state = { verb, level, key, prefix, outcome, pending, draft };
  const actions = { setVerb, setLevel, typeKey, choose, read, edit, submit };
  return { ...state, ...actions, discard: unsaved && discard };
}

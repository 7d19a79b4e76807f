import { useLayoutEffect, useState } from 'preact/hooks';
import type { Edits } from './draft.ts';
import type { Accepted } from './use-outcome.ts';

/** What the user has changed in the editor and not yet written. */
interface Unsaved {
  /** The key for which the draft was last edited or submitted. */
  readonly key: string;
  readonly edits: Edits;
  /** The only state that the draft may replace. For any other key, the draft can only create it. */
  readonly base: Accepted | undefined;
}

/** The unsaved edits and their setter. The page owns them, so that they outlive a sign-in. */
export type DraftStore = ReturnType<typeof useDraft>;

/**
 * Holds the unsaved edits, and makes the browser ask before it leaves the page with them.
 *
 * @param user `undefined` while no user is signed in. The edits are kept until another user signs in.
 * @param access identifies the user's permissions.
 */
export function useDraft(user: string | undefined, access: string | undefined) {
  const [kept, setUnsaved] = useState<Unsaved>();
  const [author, setAuthor] = useState(user);
  const isNewUser = user !== undefined && user !== author;
  if (isNewUser) {
    setAuthor(user);
    setUnsaved(undefined);
  }
  const unsaved = isNewUser ? undefined : kept;
  const text = unsaved?.edits.value;
  const hasText = text !== undefined;
  useLayoutEffect(() => {
    if (!hasText) return;
    const ask = (event: Event) => event.preventDefault();
    addEventListener('beforeunload', ask);
    return () => removeEventListener('beforeunload', ask);
  }, [hasText]);
  // A draft without text of its own shows the stored value, which the user may no longer read.
  useLayoutEffect(() => {
    if (!hasText) setUnsaved(undefined);
  }, [access]);
  /** Discards the draft, unless it has text that the user wants to keep. */
  const discardIfConfirmed = (): boolean => {
    if (hasText && !confirm('Discard your unsaved draft?')) return false;
    setUnsaved(undefined);
    return true;
  };
  return { unsaved, text, setUnsaved, discardIfConfirmed };
}

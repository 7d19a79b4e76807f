import { useLayoutEffect, useState } from 'preact/hooks';
import type { Edits } from './draft.ts';

/** Unsaved edits, with the key for which they were last edited or submitted. */
type Unsaved = Edits & { readonly key: string };

/** The unsaved edits and their setter. The page owns them, so that they outlive the key panel. */
export type DraftStore = ReturnType<typeof useDraft>;

/** Holds the unsaved edits, and makes the browser ask before it leaves the page with them. */
export function useDraft() {
  const [unsaved, setUnsaved] = useState<Unsaved>();
  const hasText = unsaved?.value !== undefined;
  useLayoutEffect(() => {
    if (!hasText) return;
    const ask = (event: Event) => event.preventDefault();
    addEventListener('beforeunload', ask);
    return () => removeEventListener('beforeunload', ask);
  }, [hasText]);
  return { unsaved, setUnsaved };
}

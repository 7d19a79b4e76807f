/** Tells all of this browser's tabs of a sign-out. */
import { countSignOuts, recordSignOut } from './session.ts';

/** Calls the {@link onSignOut} listeners of every tab, including this one. */
export function signOut(): void {
  recordSignOut();
  // The browser sends this event only to the other tabs.
  dispatchEvent(new StorageEvent('storage'));
}

export function onSignOut(listener: () => void): void {
  let known = countSignOuts();
  const check = () => {
    if (known === countSignOuts()) return;
    known = countSignOuts();
    listener();
  };
  addEventListener('storage', check);
  // A page in the back-forward cache misses storage events.
  addEventListener('pageshow', check);
}

/**
 * Holds a tab's credentials and adds them to its requests.
 *
 * The browser's own sign-in dialog would need less code, but a page cannot make the browser forget those
 * credentials, and all tabs share them, so a mistake in one tab signs out the others.
 */
import { encodeText } from '../src/base/bytes.ts';

/** Session storage belongs to one tab, survives a reload, and ends with the tab. */
const storageKey = 'quorate-authorization';
/** Tells this browser's other tabs to sign out. */
const signOuts = 'quorate-sign-out';

/** Like `fetch`, with the tab's credentials. The header keeps the node from opening a sign-in dialog. */
export function fetchFromNode(
  path: string,
  init: Omit<RequestInit, 'headers'> & { readonly headers?: Record<string, string> } = {},
): Promise<Response> {
  const authorization = storedAuthorization();
  const own = { 'x-requested-with': 'dashboard', ...(authorization && { authorization }) };
  return fetch(path, { ...init, headers: { ...init.headers, ...own } });
}

/** False without users, and if a certificate or a proxy identifies the user. */
export const hasCredentials = (): boolean => storedAuthorization() !== undefined;

export function storeCredentials(user: string, token: string): void {
  const encoded = btoa(String.fromCharCode(...encodeText(`${user}:${token}`)));
  sessionStorage.setItem(storageKey, `Basic ${encoded}`);
}

export function forgetCredentials(): void {
  if (hasCredentials()) sessionStorage.removeItem(storageKey);
}

/** Calls the {@link onSignOut} listeners of every tab, including this one. */
export function signOut(): void {
  const channel = new BroadcastChannel(signOuts);
  channel.postMessage(undefined);
  channel.close();
}

/** @returns a function that removes the listener. */
export function onSignOut(listener: () => void): () => void {
  const channel = new BroadcastChannel(signOuts);
  channel.onmessage = listener;
  return () => channel.close();
}

function storedAuthorization(): string | undefined {
  try {
    return sessionStorage.getItem(storageKey) ?? undefined;
  } catch {
    // A browser that blocks site data can still show a cluster without users.
    return undefined;
  }
}

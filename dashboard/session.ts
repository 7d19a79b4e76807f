/**
 * Holds a tab's credentials and adds them to its requests.
 *
 * The browser's own sign-in dialog would need less code, but a page cannot make the browser forget those
 * credentials, and all tabs share them, so a mistake in one tab signs out the others.
 */
import { encodeText } from '../src/base/bytes.ts';

/** Session storage belongs to one tab, survives a reload, and ends with the tab. */
const credentialsKey = 'quorate-credentials';
/** Local storage is shared, so a tab learns of a sign-out even if it showed another page at the time. */
const signOutsKey = 'quorate-sign-outs';

interface Credentials {
  readonly authorization: string;
  /** The number of sign-outs before the sign-in. The next one makes the credentials void. */
  readonly signOuts: number;
}

/** Like `fetch`, with the tab's credentials. `x-requested-with` keeps the node from opening a sign-in dialog. */
export function fetchFromNode(
  path: string,
  init: Omit<RequestInit, 'headers'> & { readonly headers?: Record<string, string> } = {},
): Promise<Response> {
  // After a sign-out, an empty header keeps the browser from adding the credentials of its own dialog.
  // `credentials: 'omit'` would also drop a client certificate and a proxy's cookies.
  const authorization = storedAuthorization() ?? (countSignOuts() > 0 ? '' : undefined);
  const own = {
    'x-requested-with': 'dashboard',
    ...(authorization !== undefined && { authorization }),
  };
  return fetch(path, { ...init, headers: { ...init.headers, ...own } });
}

/** Whether the user has signed in with the form, and not by a certificate, a proxy or the browser's dialog. */
export const hasCredentials = (): boolean => storedAuthorization() !== undefined;

export function storeCredentials(user: string, token: string): void {
  const encoded = btoa(String.fromCharCode(...encodeText(`${user}:${token}`)));
  const credentials: Credentials = { authorization: `Basic ${encoded}`, signOuts: countSignOuts() };
  sessionStorage.setItem(credentialsKey, JSON.stringify(credentials));
}

export function forgetCredentials(): void {
  withStorage(() => sessionStorage.removeItem(credentialsKey));
}

/** Makes the credentials of every tab void. */
export function recordSignOut(): void {
  localStorage.setItem(signOutsKey, String(countSignOuts() + 1));
}

export function countSignOuts(): number {
  return Number(withStorage(() => localStorage.getItem(signOutsKey)) ?? 0);
}

function storedAuthorization(): string | undefined {
  const stored = withStorage(() => sessionStorage.getItem(credentialsKey));
  if (!stored) return undefined;
  const { authorization, signOuts } = JSON.parse(stored) as Credentials;
  if (signOuts === countSignOuts()) return authorization;
  forgetCredentials();
  return undefined;
}

/** A browser that blocks site data can still show a cluster without users. */
function withStorage<Result>(use: () => Result): Result | undefined {
  try {
    return use();
  } catch {
    return undefined;
  }
}

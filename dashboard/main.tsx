/** Entry point of the dashboard, which every node serves. */
import { render } from 'preact';
import { Page } from './page.tsx';
import { forgetCredentials } from './session.ts';
import { onSignOut } from './sign-out.ts';

if (hasCredentialsInUrl()) {
  location.replace(location.origin + location.pathname);
} else {
  document.querySelector('.waiting')?.remove();
  render(<Page />, document.body);
  // A new key makes Preact start over, so that nothing of the user remains, not even a draft.
  onSignOut(() => {
    forgetCredentials();
    render(<Page key={Symbol()} />, document.body);
  });
}

/** Browsers hide a URL's credentials from `location`, but refuse to fetch relative to that URL. */
function hasCredentialsInUrl(): boolean {
  try {
    new Request('./');
    return false;
  } catch {
    return true;
  }
}

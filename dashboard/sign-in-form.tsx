import type { TargetedSubmitEvent } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { storeCredentials } from './session.ts';

/** Asks for a user's name and API token, and stores them for this tab. */
export function SignInForm({ onSubmit }: { readonly onSubmit: () => void }) {
  const userInput = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => userInput.current?.focus(), []);
  const submit = (event: TargetedSubmitEvent<HTMLFormElement>) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget);
    storeCredentials(String(fields.get('user')), String(fields.get('token')));
    onSubmit();
  };
  return (
    <form class="card sign-in" method="post" onSubmit={submit}>
      <label class="field">
        User name
        <input
          ref={userInput}
          name="user"
          required
          autocomplete="username"
          autocapitalize="off"
          spellcheck={false}
        />
      </label>
      <label class="field">
        API token
        <input name="token" type="password" required autocomplete="current-password" />
      </label>
      <button type="submit">Sign in</button>
    </form>
  );
}

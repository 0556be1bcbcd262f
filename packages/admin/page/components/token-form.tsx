import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { isSendable, token, tokenRequired } from '../browser/settings.ts';
import { Field } from './field.tsx';

export function TokenForm(): JSX.Element {
  const [text, setText] = useState('');
  return (
    <main class="token">
      <h1>Strandline</h1>
      <p>
        Enter the admin token: the value of STRANDLINE_ADMIN_TOKEN, or the one that strandline run showed on
        its terminal. It is kept until you close this tab.
      </p>
      {token.value !== '' && (
        <p class="why">
          The token was not accepted.
          {!isSendable(token.value) &&
            ' A token has only printable ASCII characters and no spaces. Check for an invisible character, or for a dash or quote that an editor has replaced.'}
        </p>
      )}
      <form
        onSubmit={(event) => {
          event.preventDefault();
          token.value = text.trim();
          tokenRequired.value = false;
        }}
      >
        <Field label="Token" type="password" value={text} onInput={setText} required />
        <div class="tools">
          <button type="submit" class="button main">
            Sign in
          </button>
        </div>
      </form>
    </main>
  );
}

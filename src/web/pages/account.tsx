/** Lets people change their own password. */
import { useState } from 'preact/hooks';
import type { ConsoleSession } from '../../contract/answers/session.ts';
import { call } from '../lib/api.ts';
import { enter, session } from '../lib/session.ts';
import { ErrorNotice, Notice } from '../parts/notice.tsx';
import '../styles/lists.css';

const minLength = 12;

export function Account() {
  const [error, setError] = useState<unknown>(null);
  const [isDone, setDone] = useState(false);
  const change = async (form: HTMLFormElement): Promise<void> => {
    const data = new FormData(form);
    setError(null);
    setDone(false);
    try {
      const json = { former: data.get('former'), password: data.get('password') };
      enter(await call<ConsoleSession>('console/password', { method: 'PUT', json }));
      setDone(true);
      form.reset();
    } catch (cause) {
      setError(cause);
    }
  };
  return (
    <>
      <h1 tabIndex={-1}>Your password</h1>
      {error !== null && <ErrorNotice error={error} />}
      {isDone && (
        <Notice tone="good">
          <p>Your password is changed. Your other sessions have ended.</p>
        </Notice>
      )}
      <form
        class="column"
        onSubmit={(event) => {
          event.preventDefault();
          void change(event.currentTarget);
        }}
      >
        <input
          type="hidden"
          name="username"
          autocomplete="username"
          value={session.value?.person}
        />
        <label class="field">
          <span>Present password</span>
          <input name="former" type="password" required autocomplete="current-password" />
        </label>
        <label class="field">
          <span>New password, at least {minLength} characters</span>
          <input
            name="password"
            type="password"
            required
            minLength={minLength}
            autocomplete="new-password"
          />
        </label>
        <button type="submit" class="primary">
          Change it
        </button>
      </form>
    </>
  );
}

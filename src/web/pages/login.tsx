/** Asks for name and password. */
import { useState } from 'preact/hooks';
import { call } from '../lib/api.ts';
import { enter, hasEnded, hasProvider, type Session } from '../lib/session.ts';
import { ErrorNotice, Notice } from '../parts/notice.tsx';
import { Logo } from '../parts/frame.tsx';

export function Login() {
  const [error, setError] = useState<unknown>(null);
  const [isBusy, setBusy] = useState(false);
  const logIn = async (form: HTMLFormElement): Promise<void> => {
    const data = new FormData(form);
    setBusy(true);
    setError(null);
    try {
      const json = {
        name: data.get('name'),
        password: data.get('password'),
        ...(data.get('display') === null ? {} : { display: true }),
      };
      enter(await call<Session>('console/session', { method: 'POST', json }));
      hasEnded.value = false;
    } catch (cause) {
      setError(cause);
      setBusy(false);
    }
  };
  return (
    <main class="door">
      <h1>
        <Logo /> Holdfast
      </h1>
      {hasEnded.value && error === null && (
        <Notice tone="moving">
          <p>Your session has ended. Log in to continue where you were.</p>
        </Notice>
      )}
      {error !== null && <ErrorNotice error={error} />}
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void logIn(event.currentTarget);
        }}
      >
        <label class="field">
          <span>Name</span>
          <input name="name" autocomplete="username" required autofocus />
        </label>
        <label class="field">
          <span>Password</span>
          <input name="password" type="password" autocomplete="current-password" required />
        </label>
        <label class="check">
          <input type="checkbox" name="display" />
          <span>This is a wall display: read only, for 30 days</span>
        </label>
        <button type="submit" class="primary" disabled={isBusy}>
          {isBusy ? 'Logging in …' : 'Log in'}
        </button>
      </form>
      {hasProvider.value && (
        <p>
          <a class="button" href="console/oidc">
            Log in with your organisation
          </a>
        </p>
      )}
      <details class="muted">
        <summary>No account, or the password is lost?</summary>
        <p>
          Somebody with root rights on one of the servers can invite you:{' '}
          <code>holdfast console invite NAME</code>
        </p>
      </details>
    </main>
  );
}

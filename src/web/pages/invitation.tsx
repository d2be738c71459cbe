/** The first visit of an invited person, who chooses a password. */
import type { TargetedInputEvent } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Role } from '../../api/route.ts';
import { call } from '../lib/api.ts';
import { enter, type Session } from '../lib/session.ts';
import { ErrorNotice } from '../parts/notice.tsx';
import { Logo } from '../parts/frame.tsx';

interface Invited {
  readonly name: string;
  readonly role: Role;
}

const minLength = 12;
const rights: Readonly<Record<Role, string>> = {
  monitor: 'You can see everything and change nothing.',
  control: 'You can start, stop and move modules.',
  admin: 'You can change everything, which is as much as root on all servers.',
};

export function Invitation({ secret }: { readonly secret: string }) {
  const [invited, setInvited] = useState<Invited | null>(null);
  const [error, setError] = useState<unknown>(null);
  const [password, setPassword] = useState('');
  const [isShown, setShown] = useState(false);
  const [isBusy, setBusy] = useState(false);
  const missing = minLength - password.length;
  useEffect(() => {
    call<Invited>('console/invitation', { method: 'POST', json: { secret } }).then(
      setInvited,
      setError,
    );
  }, [secret]);
  const accept = async (): Promise<void> => {
    setBusy(true);
    setError(null);
    try {
      const json = { secret, password };
      enter(await call<Session>('console/invitation', { method: 'POST', json }));
      location.hash = '#/';
    } catch (cause) {
      setError(cause);
      setBusy(false);
    }
  };
  const field = {
    autocomplete: 'new-password',
    required: true,
    minLength,
    autofocus: true,
    spellcheck: false,
    value: password,
    'aria-describedby': 'rule',
    onInput: (event: TargetedInputEvent<HTMLInputElement>) =>
      setPassword(event.currentTarget.value),
  } as const;
  return (
    <main class="door">
      <h1>
        <Logo /> Holdfast
      </h1>
      {error !== null && <ErrorNotice error={error} />}
      {invited !== null && (
        <form
          onSubmit={(event) => {
            event.preventDefault();
            void accept();
          }}
        >
          <p>
            Welcome, <b>{invited.name}</b>. {rights[invited.role]}
          </p>
          <input type="hidden" name="username" autocomplete="username" value={invited.name} />
          <label class="field">
            <span>Choose a password</span>
            {isShown ? <input {...field} type="text" /> : <input {...field} type="password" />}
          </label>
          <p id="rule" class="muted">
            At least {minLength} characters. Three or four random words are easy to remember.
            {password !== '' && missing > 0 && (
              <b>
                {' '}
                {missing} more {missing === 1 ? 'is' : 'are'} needed.
              </b>
            )}
          </p>
          <label class="check">
            <input
              type="checkbox"
              checked={isShown}
              onChange={(event) => setShown(event.currentTarget.checked)}
            />
            <span>Show what I type</span>
          </label>
          <button type="submit" class="primary" disabled={isBusy || missing > 0}>
            {isBusy ? 'One moment …' : 'Set the password and log in'}
          </button>
        </form>
      )}
      {invited === null && error !== null && (
        <p>
          <a href="#/">Log in instead</a>
        </p>
      )}
    </main>
  );
}

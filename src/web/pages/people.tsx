/** Who may use the console, and what they may do. */
import { useEffect, useState } from 'preact/hooks';
import type { Invitation, Person, Spread } from '../../contract/answers/users.ts';
import type { Role } from '../../api/route.ts';
import { call } from '../lib/api.ts';
import { session } from '../lib/session.ts';
import { list } from '../lib/text.ts';
import { Copy } from '../parts/copy.tsx';
import { Dialog } from '../parts/dialog.tsx';
import { ErrorNotice, Notice } from '../parts/notice.tsx';
import { Time } from '../parts/time.tsx';
import '../styles/lists.css';

const roles: readonly (readonly [Role, string])[] = [
  ['monitor', 'sees everything, changes nothing'],
  ['control', 'also starts, stops and moves modules'],
  ['admin', 'everything, which is as much as root on all servers'],
];

const at = (name: string, rest = ''): string => `api/v1/people/${encodeURIComponent(name)}${rest}`;

export function People() {
  const [people, setPeople] = useState<readonly Person[] | null>(null);
  const [error, setError] = useState<unknown>(null);
  const [pending, setPending] = useState<readonly string[]>([]);
  const [invitation, setInvitation] = useState<Invitation | null>(null);
  const [leaving, setLeaving] = useState<Person | null>(null);
  const load = (): Promise<void> =>
    call<readonly Person[]>('api/v1/people').then((list) => setPeople(list), setError);
  useEffect(() => void load(), []);
  const change = async (work: () => Promise<Partial<Spread>>): Promise<void> => {
    setError(null);
    setPending([]);
    try {
      setPending((await work()).pending ?? []);
    } catch (cause) {
      setError(cause);
    }
    await load();
  };
  const invite = (name: string, role: Role | null): Promise<void> =>
    change(async () => {
      const json = role === null ? {} : { role };
      const made = await call<Invitation>(at(name, '/invitation'), { method: 'POST', json });
      setInvitation(made);
      return made;
    });
  const me = session.value?.person;
  return (
    <>
      <h1 tabIndex={-1}>People</h1>
      <p class="muted lead">
        Those who may use this console. Everybody chooses their own password, by a link that works
        once.
      </p>
      {error !== null && <ErrorNotice error={error} />}
      {pending.length > 0 && (
        <Notice tone="warn">
          <p>
            Not in force yet on {list(pending)}, which did not answer. The former rights still apply
            there.
          </p>
        </Notice>
      )}
      <InviteForm onInvite={invite} />
      {people !== null && (
        <ul class="list" aria-label="People">
          {people.map((person) => (
            <li key={person.name}>
              <div class="grow">
                <b>{person.name}</b> {person.name === me && <span class="muted">(you)</span>}
                <p class="muted">
                  {person.invitedUntilWallMs !== null ? (
                    <>
                      Invited until <Time at={person.invitedUntilWallMs} />
                    </>
                  ) : person.hasPassword ? (
                    'Has a password'
                  ) : (
                    'Has no password'
                  )}
                </p>
              </div>
              <select
                aria-label={`Role of ${person.name}`}
                value={person.role}
                disabled={person.name === me}
                onChange={(event) => {
                  const json = { role: event.currentTarget.value };
                  void change(() => call(at(person.name), { method: 'PUT', json }));
                }}
              >
                {roles.map(([role]) => (
                  <option key={role} value={role}>
                    {role}
                  </option>
                ))}
              </select>
              <button type="button" onClick={() => void invite(person.name, null)}>
                New link
              </button>
              <button
                type="button"
                onClick={() =>
                  void change(() => call(at(person.name, '/logout'), { method: 'POST', json: {} }))
                }
              >
                Log out
              </button>
              <button
                type="button"
                disabled={person.name === me}
                onClick={() => setLeaving(person)}
              >
                Remove
              </button>
            </li>
          ))}
        </ul>
      )}
      {invitation !== null && <Link invitation={invitation} onClose={() => setInvitation(null)} />}
      {leaving !== null && (
        <Dialog title={`Remove ${leaving.name}?`} onClose={() => setLeaving(null)}>
          <p class="consequence">
            {leaving.name} is logged out everywhere within seconds, and cannot log in again.
          </p>
          <div class="buttons">
            <button
              type="button"
              class="danger"
              onClick={() => {
                setLeaving(null);
                void change(() => call(at(leaving.name), { method: 'DELETE' }));
              }}
            >
              Remove
            </button>
            <button type="button" autofocus onClick={() => setLeaving(null)}>
              Cancel
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
}

function InviteForm({
  onInvite,
}: {
  readonly onInvite: (name: string, role: Role) => Promise<void>;
}) {
  const [name, setName] = useState('');
  const [role, setRole] = useState<Role>('monitor');
  return (
    <form
      class="inline"
      onSubmit={(event) => {
        event.preventDefault();
        void onInvite(name.trim(), role).then(() => setName(''));
      }}
    >
      <label class="field">
        <span>Name</span>
        <input
          required
          maxLength={64}
          value={name}
          autocomplete="off"
          onInput={(event) => setName(event.currentTarget.value)}
        />
      </label>
      <label class="field">
        <span>Role</span>
        <select value={role} onChange={(event) => setRole(event.currentTarget.value as Role)}>
          {roles.map(([value, meaning]) => (
            <option key={value} value={value}>
              {value}: {meaning}
            </option>
          ))}
        </select>
      </label>
      <button type="submit" class="primary">
        Invite
      </button>
    </form>
  );
}

function Link({
  invitation: { name, role, links, secret, expiresWallMs, fingerprint },
  onClose,
}: {
  readonly invitation: Invitation;
  readonly onClose: () => void;
}) {
  // The address that works here most likely works for the other person, too.
  const own = `${location.origin}${location.pathname}#invite=${secret}`;
  const others = links.filter((link) => link !== own);
  return (
    <Dialog title={`Send this link to ${name}`} onClose={onClose} wide>
      <Copy text={own} label="Link" />
      <p>
        It gives the role {role}, works once, and expires at <Time at={expiresWallMs} />. Whoever
        has it can use it, so send it by a way that you trust.
      </p>
      <p class="muted">
        The browser may warn that it does not know the certificate. Its SHA-256 fingerprint is{' '}
        <code>{fingerprint}</code>.
      </p>
      {others.length > 0 && (
        <details>
          <summary>Other addresses</summary>
          {others.map((link) => (
            <Copy key={link} text={link} label="Link" />
          ))}
        </details>
      )}
      <div class="buttons">
        <button type="button" autofocus onClick={onClose}>
          Close
        </button>
      </div>
    </Dialog>
  );
}

/** Who is logged in. */
import { signal } from '@preact/signals';
import type { ConsoleSession as Session, NoSession } from '../../contract/answers/session.ts';
import { mayDo, type Role } from '../../contract/role.ts';
import { call, Refusal, setProof, whenEnded } from './api.ts';
import { parsePlace, place } from './route.ts';

export type { Session };

/** Undefined until the server has been asked, and null if nobody is logged in. */
export const session = signal<Session | null | undefined>(undefined);
/** Whether people can log in through the provider of their organisation. */
export const hasProvider = signal(false);
/** True if a session has ended, as opposed to a first visit. */
export const hasEnded = signal(false);

/** Returns whether the person may do what needs this role. The server checks it again. */
export function may(role: Role): boolean {
  const own = session.value?.role;
  return own !== undefined && mayDo(own, role);
}

/** Takes the answer to a login. */
export function enter(next: Session): void {
  if (next.proof !== undefined) setProof(next.proof);
  session.value = next;
}

/** Somebody who returns from the provider of their organisation brings the proof in the address. */
function takeProof(): void {
  const brought = /^#proof=([\w-]+)$/.exec(location.hash)?.[1];
  if (brought === undefined) return;
  setProof(brought);
  history.replaceState(null, '', '#/');
  place.value = parsePlace(location.hash);
}

export async function loadSession(): Promise<void> {
  takeProof();
  try {
    session.value = await call<Session>('console/session');
  } catch (error) {
    // Anything else, such as an error of a reverse proxy, may be over soon.
    if (!(error instanceof Refusal) || error.status !== 401) throw error;
    hasProvider.value = (error.body as Partial<NoSession> | null)?.oidc === true;
    session.value = null;
  }
}

export async function logOut(): Promise<void> {
  await call('console/session', { method: 'DELETE' });
  session.value = null;
}

whenEnded(() => {
  if (session.value === null) return;
  hasEnded.value = session.value !== undefined;
  session.value = null;
});

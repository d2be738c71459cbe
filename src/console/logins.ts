/** The routes below `console/` of the page: logins, invitations and the person's own password. */
import { createHash } from 'node:crypto';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { ConsoleAccess, PersonAccess } from '../contract/answers/access.ts';
import type { LoginReport } from '../contract/answers/audit.ts';
import type { ConsoleSession, InvitedPerson, NoSession } from '../contract/answers/session.ts';
import { keyOf } from '../cluster/users/names.ts';
import { HoldfastError } from '../errors.ts';
import { within } from '../system/time-limit.ts';
import type { AgentLink } from './agent-link.ts';
import { Delays } from './delays.ts';
import type { Forwarder } from './forward.ts';
import { LoginReports } from './login-reports.ts';
import { checkLength, leastLength, Passwords } from './password.ts';
import {
  begin,
  cookieName,
  isProven,
  proofOf,
  type Session,
  sessionIdIn,
  sessionIn,
  setCookie,
  type Visitor,
} from './session.ts';
import { addressOf } from './visitor.ts';

/** The characters that a request may have in one field. */
const maxText = 4000;
/** The agent may wait this long for a server that has just failed. */
const logoutMs = 12_000;

type Method = LoginReport['method'];

export class Logins {
  readonly #link: AgentLink;
  readonly #forwarder: Forwarder;
  readonly #reports: LoginReports;
  readonly #passwords = new Passwords();
  readonly #delays = new Delays();

  constructor(link: AgentLink, forwarder: Forwarder) {
    this.#link = link;
    this.#forwarder = forwarder;
    this.#reports = new LoginReports(link);
  }

  addRoutes(app: FastifyInstance): void {
    app.get('/console/session', (request, reply) => this.#show(request, reply));
    app.post('/console/session', (request, reply) => this.#logIn(request, reply));
    app.delete('/console/session', (request, reply) => this.#logOut(request, reply));
    app.post('/console/invitation', (request, reply) => this.#accept(request, reply));
    app.put('/console/password', (request, reply) => this.#change(request, reply));
  }

  /** Returns the session of a request. Throws HF-LOGIN-001 if it has none. */
  session(request: FastifyRequest): Session {
    const session = this.#sessionOf(request);
    if (session === null) throw new HoldfastError('HF-LOGIN-001');
    this.#delays.welcome(keyOf(session.person), this.#from(request));
    return session;
  }

  /** Begins a session for somebody who has shown who they are. */
  welcome(
    reply: FastifyReply,
    visitor: Visitor,
    isDisplay = false,
    method: Method = 'password',
  ): ConsoleSession {
    const { access } = this.#link;
    const { cookie, session } = begin(access, visitor, isDisplay);
    reply.header('set-cookie', cookie);
    const { person: by, role } = session;
    this.#reports.add({ event: 'login', method, by, role, from: this.#from(reply.request) });
    return { ...answerOf(access, session), proof: proofOf(access, cookie) };
  }

  /** Records a failed login in the audit, and throws its cause. */
  refuse(request: FastifyRequest, method: Method, by: string, cause: unknown): never {
    this.#reports.addFailure({ method, by, from: this.#from(request) }, cause);
    throw cause;
  }

  #sessionOf({ headers: { cookie, 'holdfast-proof': proof } }: FastifyRequest): Session | null {
    const { access } = this.#link;
    return isProven(access, cookie, proof) ? sessionIn(access, cookie) : null;
  }

  #from(request: FastifyRequest): string {
    return addressOf(request.raw, this.#link.access.trustProxy);
  }

  #show(request: FastifyRequest, reply: FastifyReply): FastifyReply {
    const { access } = this.#link;
    const session = this.#sessionOf(request);
    if (session !== null) return reply.send(answerOf(access, session));
    const error = new HoldfastError('HF-LOGIN-001');
    const answer: NoSession = { error: error.toRecord(), oidc: access.oidc !== null };
    return reply.status(error.http).send(answer);
  }

  async #logIn(request: FastifyRequest, reply: FastifyReply): Promise<ConsoleSession> {
    const name = textOf(request.body, 'name');
    const password = textOf(request.body, 'password');
    const isDisplay = (request.body as { display?: unknown }).display === true;
    const person = await this.#identify(name, password, request);
    return this.welcome(reply, person, isDisplay);
  }

  /** Returns the person with this name and password. Throws HF-LOGIN-002, -003 or -004. */
  #identify(name: string, password: string, request: FastifyRequest): Promise<PersonAccess> {
    return this.#check(name, password, this.#from(request)).catch((cause: unknown) => {
      const key = keyOf(name);
      const known = this.#link.access.people.find((one) => keyOf(one.name) === key);
      // An unknown name that is long enough may be a password in the wrong field.
      const by = known?.name ?? (name.length < leastLength ? name : '');
      return this.refuse(request, 'password', by, cause);
    });
  }

  async #check(name: string, password: string, from: string): Promise<PersonAccess> {
    const key = keyOf(name);
    const attempt = this.#delays.attempt(key, from);
    const find = (): PersonAccess | undefined =>
      this.#link.access.people.find((one) => keyOf(one.name) === key);
    const stored = find()?.password ?? null;
    const isRight = await this.#passwords
      .matches(password, stored, attempt.isUsual)
      .catch((cause: unknown) => {
        attempt.undo();
        throw cause;
      });
    // The person may have been removed meanwhile.
    const person = find();
    if (!isRight || person === undefined) throw new HoldfastError('HF-LOGIN-002');
    attempt.undo();
    this.#delays.welcome(key, from);
    return person;
  }

  /** The browser loses its cookie in any case, but success means that no copy of it works either. */
  async #logOut(request: FastifyRequest, reply: FastifyReply): Promise<object> {
    const { access } = this.#link;
    const { cookie } = request.headers;
    reply.header('set-cookie', setCookie(cookieName(access, 'session'), '', 0));
    const session = sessionIdIn(access, cookie);
    if (session === null) return {};
    this.#forwarder.endOf(cookie);
    this.#reports.add({ event: 'logout', by: session.person, from: this.#from(request) });
    await within(logoutMs, this.#link.endSession(session), () => {
      throw new HoldfastError('HF-LOGIN-007', { reason: 'it has not confirmed the logout' });
    });
    return {};
  }

  async #accept(
    request: FastifyRequest,
    reply: FastifyReply,
  ): Promise<ConsoleSession | InvitedPerson> {
    const secret = textOf(request.body, 'secret');
    const secretHash = createHash('sha256').update(secret).digest('hex');
    const invitation = this.#link.access.invitations.find((one) => one.secretHash === secretHash);
    if (invitation === undefined || invitation.expiresWallMs <= Date.now()) {
      this.refuse(
        request,
        'invitation',
        invitation?.name ?? '',
        new HoldfastError('HF-PEOPLE-004'),
      );
    }
    const { name, role, expiresWallMs } = invitation;
    if ((request.body as { password?: unknown }).password === undefined) {
      return { name, role, expiresWallMs };
    }
    const person = await this.#setPassword(request, name, secret).catch((cause: unknown) =>
      this.refuse(request, 'invitation', name, cause),
    );
    this.#delays.welcome(keyOf(name), this.#from(request));
    return this.welcome(reply, person, false, 'invitation');
  }

  /** Changes the password of the person who asks for it, which needs their former one. */
  async #change(request: FastifyRequest, reply: FastifyReply): Promise<ConsoleSession> {
    const session = this.session(request);
    if (!session.hasPassword) throw new HoldfastError('HF-LOGIN-001');
    const former = textOf(request.body, 'former');
    checkLength(textOf(request.body, 'password'));
    await this.#identify(session.person, former, request);
    return this.welcome(reply, await this.#setPassword(request, session.person, null));
  }

  async #setPassword(
    request: FastifyRequest,
    name: string,
    invitation: string | null,
  ): Promise<PersonAccess> {
    const password = textOf(request.body, 'password');
    checkLength(password);
    const hash = await this.#passwords.hash(password);
    await this.#link.setPassword(name, hash, invitation, this.#from(request));
    const person = this.#link.access.people.find((one) => one.name === name);
    if (person === undefined) throw new HoldfastError('HF-LOGIN-001');
    return person;
  }
}

function answerOf(access: ConsoleAccess, session: Session): ConsoleSession {
  return { ...session, node: access.node, version: access.version };
}

/** Returns a field of the body. Throws HF-API-001 if it is not a text of reasonable length. */
function textOf(body: unknown, field: string): string {
  const value: unknown = ((body ?? {}) as Readonly<Record<string, unknown>>)[field];
  if (typeof value === 'string' && value.length <= maxText) return value;
  const problem = `it must be a text of up to ${maxText} characters`;
  throw new HoldfastError('HF-API-001', { where: `body.${field}`, problem });
}

/**
 * Logins at an OpenID Connect provider: the browser goes there and returns with a code, which we exchange for what
 * the provider knows about the person. Their groups decide about their role.
 */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { Configuration } from 'openid-client';
import type { ConsoleAccess, OidcAccess } from '../contract/answers/access.ts';
import { lesser, type Role } from '../contract/role.ts';
import { HoldfastError } from '../errors.ts';
import type { AgentLink } from './agent-link.ts';
import type { Logins } from './logins.ts';
import { cookieIn, cookieName, opened, setCookie, sign, type Visitor } from './session.ts';
import { baseUrl } from './visitor.ts';

/** How long the person may take at the provider. */
const loginMs = 10 * 60_000;
const timeoutSeconds = 10;
/** The provider's description is read again after this time, because its addresses may change. */
const knownMs = 3600_000;
/** The agent accepts names of up to 64 characters. */
const maxName = 64;
const callback = '/console/oidc/callback';

/** What we must remember while the browser is at the provider. It does so for us, in a signed cookie. */
interface Begun {
  readonly state: string;
  readonly nonce: string;
  readonly verifier: string;
  readonly redirect: string;
  readonly expiresWallMs: number;
}

/** The provider's own description, with the settings for which it was loaded. */
interface Known {
  readonly settings: string;
  readonly untilMs: number;
  readonly config: Promise<Configuration>;
}

type Claims = Readonly<Record<string, unknown>>;

export class Oidc {
  readonly #link: AgentLink;
  readonly #logins: Logins;
  #known: Known | null = null;

  constructor(link: AgentLink, logins: Logins) {
    this.#link = link;
    this.#logins = logins;
  }

  addRoutes(app: FastifyInstance): void {
    const shown =
      (handle: (request: FastifyRequest, reply: FastifyReply) => Promise<FastifyReply>) =>
      (request: FastifyRequest, reply: FastifyReply) =>
        handle(request, reply).catch((cause: unknown) => this.#show(reply, cause));
    app.get(
      '/console/oidc',
      shown((request, reply) => this.#begin(request, reply)),
    );
    app.get(
      callback,
      shown((request, reply) => {
        const attempt = { name: '' };
        return this.#end(request, reply, attempt).catch((cause: unknown) =>
          this.#logins.refuse(request, 'oidc', attempt.name, this.#errorOf(cause)),
        );
      }),
    );
  }

  async #begin(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const { access } = this.#link;
    const { client, config } = await this.#provider(access);
    const begun: Begun = {
      state: client.randomState(),
      nonce: client.randomNonce(),
      verifier: client.randomPKCECodeVerifier(),
      redirect: baseUrl(request.raw, access) + callback,
      expiresWallMs: Date.now() + loginMs,
    };
    const { scopes_supported: scopes = [] } = config.serverMetadata();
    const url = client.buildAuthorizationUrl(config, {
      redirect_uri: begun.redirect,
      // Some providers have a scope for groups, and others refuse scopes that they do not have.
      scope: ['openid', 'profile', 'email', ...(scopes.includes('groups') ? ['groups'] : [])].join(
        ' ',
      ),
      state: begun.state,
      nonce: begun.nonce,
      code_challenge: await client.calculatePKCECodeChallenge(begun.verifier),
      code_challenge_method: 'S256',
    });
    const value = sign(access.sessionKey, 'oidc', begun);
    // Browsers send a strict cookie only with requests from our own pages, and not when the provider sends them back.
    reply.header('set-cookie', setCookie(cookieName(access, 'oidc'), value, loginMs, 'Lax'));
    return reply.redirect(url.href);
  }

  /** Puts the person's name into `attempt` as soon as the provider has told it. */
  async #end(
    request: FastifyRequest,
    reply: FastifyReply,
    attempt: { name: string },
  ): Promise<FastifyReply> {
    const { access } = this.#link;
    const name = cookieName(access, 'oidc');
    const begun = opened(
      access.sessionKey,
      'oidc',
      cookieIn(request.headers.cookie, name) ?? '',
    ) as Begun | null;
    if (begun === null || begun.expiresWallMs < Date.now()) throw new HoldfastError('HF-LOGIN-001');
    const { client, config, oidc } = await this.#provider(access);
    const url = new URL(begun.redirect);
    url.search = new URL(request.url, url).search;
    const exchange = (how: Configuration) =>
      client.authorizationCodeGrant(how, url, {
        expectedState: begun.state,
        expectedNonce: begun.nonce,
        pkceCodeVerifier: begun.verifier,
        idTokenExpected: true,
      });
    // The standard puts our secret into a header, but some providers understand it only in the body.
    const tokens = await exchange(config).catch((cause: unknown) => {
      if (!refusesClient(cause)) throw cause;
      const inBody = client.ClientSecretPost(oidc.clientSecret);
      const other = new client.Configuration(config.serverMetadata(), oidc.clientId, {}, inBody);
      other.timeout = timeoutSeconds;
      if (isHere(oidc)) client.allowInsecureRequests(other);
      return exchange(other);
    });
    const claims: Claims = { ...tokens.claims() };
    const isComplete =
      claimOf(claims, oidc.groupsClaim) !== undefined ||
      config.serverMetadata().userinfo_endpoint === undefined;
    const more: Claims = isComplete
      ? {}
      : { ...(await client.fetchUserInfo(config, tokens.access_token, String(claims['sub']))) };
    attempt.name = nameOf(oidc, { ...more, ...claims });
    const visitor = visitorOf(oidc, { ...more, ...claims });
    const { proof = '' } = this.#logins.welcome(reply, visitor, false, 'oidc');
    reply.header('set-cookie', setCookie(name, '', 0, 'Lax'));
    return reply.redirect(`../../#proof=${proof}`);
  }

  /** Loads the library and the provider's description, neither of which is needed otherwise. */
  async #provider(access: ConsoleAccess) {
    const { oidc } = access;
    if (oidc === null) {
      throw new HoldfastError('HF-API-003', { method: 'GET', path: '/console/oidc' });
    }
    const client = await import('openid-client');
    const settings = JSON.stringify(oidc);
    const nowMs = performance.now();
    let known = this.#known;
    if (known === null || known.settings !== settings || known.untilMs < nowMs) {
      // All visitors wait for the same answer, so that strangers cannot make us flood the provider.
      const config = client.discovery(
        new URL(oidc.issuer),
        oidc.clientId,
        oidc.clientSecret,
        client.ClientSecretBasic(oidc.clientSecret),
        { timeout: timeoutSeconds, execute: isHere(oidc) ? [client.allowInsecureRequests] : [] },
      );
      const fresh: Known = { settings, untilMs: nowMs + knownMs, config };
      config.catch(() => {
        if (this.#known === fresh) this.#known = null;
      });
      this.#known = fresh;
      known = fresh;
    }
    return { client, oidc, config: await known.config };
  }

  #errorOf(cause: unknown): HoldfastError {
    if (cause instanceof HoldfastError) return cause;
    const issuer = this.#link.access.oidc?.issuer ?? '';
    return new HoldfastError('HF-LOGIN-008', { issuer, reason: reasonOf(cause) });
  }

  /** Shows an error as a page, because the browser has left ours. */
  #show(reply: FastifyReply, cause: unknown): FastifyReply {
    const error = this.#errorOf(cause);
    const text = [`${error.code}: ${error.message}.`, error.hint]
      .map((line) => `<p>${line.replace(/[&<>"']/g, (sign) => `&#${sign.charCodeAt(0)};`)}</p>`)
      .join('');
    const page = `<!doctype html><meta charset="utf-8"><title>Login</title>${text}`;
    return reply
      .status(error.http)
      .type('text/html; charset=utf-8')
      .send(
        `${page}<p><a href="${reply.request.url.startsWith(callback) ? '../../' : '../'}">Back</a></p>`,
      );
  }
}

const isHere = ({ issuer }: OidcAccess): boolean =>
  /^(localhost|127\.0\.0\.1|\[::1\])$/.test(new URL(issuer).hostname);

/** Returns true if the provider has not recognised us, in which case the code is still unused. */
function refusesClient(cause: unknown): boolean {
  const { status, error = '' } = cause as { status?: number; error?: string };
  return (
    status === 401 || ['invalid_client', 'unauthorized_client', 'invalid_request'].includes(error)
  );
}

/** Returns what the provider or the network says, which is often only in the cause of an error. */
function reasonOf(cause: unknown): string {
  const parts: string[] = [];
  for (let error = cause; error instanceof Error && parts.length < 4; error = error.cause) {
    const { error_description: description } = error as { error_description?: unknown };
    parts.push(typeof description === 'string' ? description : error.message);
  }
  return parts.join(': ').slice(0, 500);
}

function nameOf(oidc: OidcAccess, claims: Claims): string {
  const { preferred_username: userName, email, sub } = claims;
  const own = [userName, email, sub].find((one) => typeof one === 'string' && one !== '');
  // The name of the provider's server prevents confusion with people who have a password here.
  const suffix = ` (${new URL(oidc.issuer).hostname.slice(0, maxName / 2)})`;
  const shown = Array.from(String(own).replace(/[\p{C}\p{Zl}\p{Zp}]/gu, ''));
  return shown.slice(0, maxName - suffix.length).join('') + suffix;
}

/** Returns who has logged in. Throws HF-LOGIN-009 if none of their groups has a role. */
export function visitorOf(oidc: OidcAccess, claims: Claims): Visitor {
  const name = nameOf(oidc, claims);
  const listed = claimOf(claims, oidc.groupsClaim);
  const groups = (Array.isArray(listed) ? listed : [listed]).map(String);
  let best: { readonly group: string; readonly role: Role } | null = null;
  for (const [group, role] of Object.entries(oidc.roles)) {
    if (!groups.includes(group)) continue;
    if (best === null || lesser(best.role, role) !== role) best = { group, role };
  }
  if (best === null) {
    const reason =
      listed === undefined ? whyNoGroups(oidc, claims) : 'none of their groups has a role';
    throw new HoldfastError('HF-LOGIN-009', { name, reason });
  }
  return { name, issuer: oidc.issuer, ...best };
}

function whyNoGroups({ groupsClaim }: OidcAccess, claims: Claims): string {
  const isOverage =
    claims['hasgroups'] === true || claimOf(claims, `_claim_names.${groupsClaim}`) !== undefined;
  const because = isOverage ? ', because the person is in too many groups' : '';
  return `the claim ${groupsClaim} is missing from the answer of the provider${because}`;
}

/** Returns a claim. `realm_access.roles` means the field `roles` of `realm_access`, if there is no such name. */
function claimOf(claims: Claims, name: string): unknown {
  if (Object.hasOwn(claims, name)) return claims[name];
  let value: unknown = claims;
  for (const part of name.split('.')) {
    if (typeof value !== 'object' || value === null || !Object.hasOwn(value, part))
      return undefined;
    value = (value as Claims)[part];
  }
  return value;
}

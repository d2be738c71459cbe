/**
 * The people who may use the console, and their invitations. Every server can change them. The person who ordered
 * the change gets an answer when all servers that can be reached know it, so a link that was used once is used
 * there, too.
 */
import { statSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { createHash, randomBytes, randomInt } from 'node:crypto';
import { consoleOf } from '../../config/console.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import type { OidcAccess, PersonAccess, SessionId } from '../../contract/answers/access.ts';
import type { ConsoleCertificate, Invitation, Person } from '../../contract/answers/users.ts';
import { hostPort } from '../transport/dial.ts';
import type { KeyPair } from '../certificates/pki.ts';
import {
  beginsLater,
  consoleHosts,
  describe,
  expiresSoon,
  makeConsoleCertificate,
} from './console-certificate.ts';
import {
  type Account,
  type ConsoleState,
  type InvitationEntry,
  type PersonEntry,
  textOf,
  type Versioned,
} from './merge.ts';
import { logoutKey, logoutOf } from './logouts.ts';
import { keyOf, personName } from './names.ts';
import type { ConsoleStore } from './store.ts';
import type { Role } from '../../contract/role.ts';

const invitationMs = 30 * 60_000;
const peopleMax = 200;
/** Removed people are remembered by their names, so that an old server cannot bring them back. */
const namesMax = 2000;
const invitationsMax = 1000;
/** A provider can vouch for any number of people, but the state must fit into one request. */
const logoutsMax = 1000;
/** The servers renew the certificate one after the other, so that they do not make several at once. */
const turnMs = 6 * 3600_000;
const sessionMax = 2 ** 47;

export interface PeopleOptions {
  readonly store: ConsoleStore;
  /** The number of this server. */
  readonly me: number;
  readonly cluster: () => ClusterConfig;
  /** Returns the operator's own certificate, if it can be used. */
  readonly operators: () => KeyPair | null;
  /** Resolves when the other servers know the present state. Returns those that did not answer. */
  readonly spread: () => Promise<readonly string[]>;
  readonly wallMs?: () => number;
}

interface Present extends PersonEntry {
  readonly account: Account;
}

export class People {
  readonly #options: PeopleOptions;
  readonly #wallMs: () => number;
  #making: Promise<void> | null = null;

  constructor(options: PeopleOptions) {
    this.#options = options;
    this.#wallMs = options.wallMs ?? Date.now;
  }

  /** Whether anybody could log in, so that the console is needed. */
  get isNeeded(): boolean {
    return this.#present().length > 0 || this.oidc !== null;
  }

  get oidc(): OidcAccess | null {
    return this.#options.store.state.oidc.value;
  }

  list(): readonly Person[] {
    return this.#present().map((entry) => {
      const { rights, password } = entry.account;
      const [open] = this.#open(entry);
      return {
        name: rights.value.name,
        role: rights.value.role,
        hasPassword: password.value !== null,
        invitedUntilWallMs: open?.expiresWallMs ?? null,
      };
    });
  }

  /** Returns what the console's process needs to know about everybody. */
  access(): readonly PersonAccess[] {
    return this.#present().map(({ account }) => ({
      ...account.rights.value,
      generation: generationOf(account),
      password: account.password.value,
    }));
  }

  /** Returns the invitations that can still be accepted, with the people to whom they belong. */
  invitations(): readonly (readonly [InvitationEntry, PersonAccess['name'], Role])[] {
    return this.#present().flatMap((entry) => {
      const { name, role } = entry.account.rights.value;
      return this.#open(entry).map((invitation) => [invitation, name, role] as const);
    });
  }

  /**
   * Invites somebody, or lets them choose another password. Without a role, people keep theirs, the first person
   * becomes administrator, and others may look. Rejects with HF-PEOPLE-001, -003, -005 or -006.
   */
  async invite(text: string, wanted: Role | null): Promise<Invitation> {
    const { store } = this.#options;
    const name = personName(text);
    const key = keyOf(name);
    const { people, invitations } = store.state;
    const entry = people.find((one) => one.key === key);
    const present = this.#present();
    const own = entry?.account ?? null;
    if (own === null && present.length >= peopleMax) {
      throw new HoldfastError('HF-PEOPLE-003', { max: peopleMax });
    }
    if (entry === undefined && people.length >= namesMax) {
      throw new HoldfastError('HF-PEOPLE-006', { max: namesMax });
    }
    if (invitations.length >= invitationsMax) {
      throw new HoldfastError('HF-PEOPLE-005', { max: invitationsMax });
    }
    const preset = present.length === 0 ? 'admin' : 'monitor';
    const role = wanted ?? own?.rights.value.role ?? preset;
    const life = own === null ? (entry?.life ?? 0) + 1 : (entry?.life ?? 1);
    const secret = randomBytes(24).toString('base64url');
    const expiresWallMs = this.#wallMs() + invitationMs;
    const former = own?.rights;
    // Another link for a lost password must not win over a change of the role on another server.
    const isSame = former?.value.name === name && former.value.role === role;
    const account: Account = {
      rights: isSame ? former : later(former, { name, role }),
      password: own?.password ?? { version: 0, value: null },
      sessions: isSame && own !== null ? own.sessions : later(own?.sessions, randomInt(sessionMax)),
    };
    await this.#needCertificate();
    const pending = await this.#tell({
      people: [{ key, life, account }],
      invitations: [
        ...invitations.filter(({ person }) => person === key).map(used),
        { key: hashOf(secret), person: key, life, expiresWallMs, isUsed: false },
      ],
    });
    const { fingerprint } = this.certificate();
    return { name, role, secret, expiresWallMs, links: this.#links(secret), fingerprint, pending };
  }

  /** Rejects with HF-PEOPLE-002. */
  async setRole(text: string, role: Role): Promise<readonly string[]> {
    const entry = this.#find(text);
    const { rights } = entry.account;
    return await this.#change(entry, {
      rights: later(rights, { ...rights.value, role }),
      // The former sessions must not come back with the former role.
      ...(role === rights.value.role ? {} : { sessions: otherSessions(entry.account) }),
    });
  }

  /** Ends all sessions of a person. Rejects with HF-PEOPLE-002. */
  async logout(text: string): Promise<readonly string[]> {
    const entry = this.#find(text);
    return await this.#change(entry, { sessions: otherSessions(entry.account) });
  }

  /** Ends one session. Rejects with HF-LOGIN-010. */
  async endSession(session: SessionId): Promise<void> {
    const { logouts = [] } = this.#options.store.state;
    const own = this.#present().find(({ account }) => account.rights.value.name === session.person);
    const entry = { ...logoutOf(session), version: own?.account.sessions.version ?? 0 };
    const isNew = own === undefined && !logouts.some(({ key }) => key === entry.key);
    if (isNew && logouts.length >= logoutsMax)
      throw new HoldfastError('HF-LOGIN-010', { max: logoutsMax });
    await this.#tell({ logouts: [entry] });
  }

  /** Returns the changes that end all sessions of those who have ended one, for servers that cannot do less. */
  widenedLogouts(): readonly PersonEntry[] {
    const { logouts = [] } = this.#options.store.state;
    const versions = new Map(logouts.map(({ key, version }) => [key, version]));
    return this.#present().flatMap(({ account, ...entry }) => {
      const person = account.rights.value.name;
      const at = (isDisplay: boolean) => versions.get(logoutKey({ person, isDisplay })) ?? -1;
      const version = Math.max(at(false), at(true));
      if (version < account.sessions.version) return [];
      const sessions = { version: version + 1, value: randomInt(sessionMax) };
      return [{ ...entry, account: { ...account, sessions } }];
    });
  }

  /** Rejects with HF-PEOPLE-002. */
  async remove(text: string): Promise<readonly string[]> {
    const { key, life } = this.#find(text);
    return await this.#tell({ people: [{ key, life, account: null }] });
  }

  /**
   * Stores the hash of a password and ends the person's sessions. `secret` is that of their invitation, which is
   * used up, or null if the console has checked their former password. Rejects with HF-PEOPLE-002 or -004.
   */
  async setPassword(text: string, password: string, secret: string | null): Promise<void> {
    const entry = this.#find(text);
    const invitations = this.#options.store.state.invitations.filter(
      ({ person }) => person === entry.key,
    );
    const hash = secret === null ? null : hashOf(secret);
    if (hash !== null && !this.#open(entry).some(({ key }) => key === hash)) {
      throw new HoldfastError('HF-PEOPLE-004');
    }
    const account: Account = {
      ...entry.account,
      password: later(entry.account.password, password),
      sessions: otherSessions(entry.account),
    };
    await this.#tell({
      people: [{ ...entry, account }],
      // Whoever has just proved who they are needs no other link.
      invitations: invitations.map(used),
    });
  }

  async setOidc(value: OidcAccess | null): Promise<readonly string[]> {
    if (value !== null) await this.#needCertificate();
    return await this.#tell({ oidc: later(this.#options.store.state.oidc, value) });
  }

  /** Returns the certificate that browsers see, with its key. It exists as soon as somebody is invited. */
  keyPair(): KeyPair | null {
    return this.#options.operators() ?? this.#options.store.state.certificate.value;
  }

  certificate(): ConsoleCertificate {
    const pair = this.keyPair();
    const isOperators = this.#options.operators() !== null;
    return describe(pair?.cert ?? null, isOperators, consoleHosts(this.#options.cluster()));
  }

  /** Replaces the certificate that the cluster has made itself. */
  async renewCertificate(): Promise<readonly string[]> {
    await this.#makeCertificate();
    return await this.#options.spread();
  }

  /** Replaces the certificate if it expires soon, or is not valid yet. */
  async upkeep(): Promise<void> {
    const { store, me } = this.#options;
    const { value } = store.state.certificate;
    if (value === null) return;
    const nowMs = this.#wallMs();
    // A server without a battery begins long ago, until it has asked for the time.
    if (nowMs < installedMs) return;
    const isWrong = expiresSoon(value.cert, nowMs - me * turnMs) || beginsLater(value.cert, nowMs);
    if (isWrong) await this.renewCertificate();
  }

  async #needCertificate(): Promise<void> {
    if (this.#options.store.state.certificate.value === null) await this.#makeCertificate();
  }

  #makeCertificate(): Promise<void> {
    const { store, cluster } = this.#options;
    this.#making ??= makeConsoleCertificate(consoleHosts(cluster()), this.#wallMs())
      .then((pair) => store.take({ certificate: later(store.state.certificate, pair) }))
      .finally(() => {
        this.#making = null;
      });
    return this.#making;
  }

  #links(secret: string): readonly string[] {
    const cluster = this.#options.cluster();
    const { port, publicUrl } = consoleOf(cluster);
    const lans = cluster.lans.toSorted((a, b) => Number(b.command) - Number(a.command));
    const bases = lans
      .flatMap(({ nodes }) => nodes)
      // This server comes first.
      .toSorted((a, b) => Number(b.node === this.#options.me) - Number(a.node === this.#options.me))
      .map(({ addr }) => `https://${hostPort(addr, port)}`);
    const all = publicUrl === null ? bases : [publicUrl, ...bases];
    return [...new Set(all)].map((base) => `${base}/#invite=${secret}`);
  }

  async #change(entry: Present, change: Partial<Account>): Promise<readonly string[]> {
    const account = { ...entry.account, ...change };
    return await this.#tell({ people: [{ ...entry, account }] });
  }

  /**
   * Changes the state on all servers, and returns those that do not know it yet. If this server cannot store it, the others
   * are told all the same, because whoever was removed must be out everywhere. Then it rejects with HF-AGENT-100.
   */
  async #tell(news: Partial<ConsoleState>): Promise<readonly string[]> {
    const stored = this.#options.store.take(news);
    const [, pending] = await Promise.all([stored.catch(() => null), this.#options.spread()]);
    await stored;
    return pending;
  }

  #present(): readonly Present[] {
    return this.#options.store.state.people.filter((entry) => entry.account !== null) as Present[];
  }

  /** Throws HF-PEOPLE-002. */
  #find(text: string): Present {
    const key = keyOf(personName(text));
    const entry = this.#present().find((one) => one.key === key);
    if (entry === undefined) throw new HoldfastError('HF-PEOPLE-002', { name: text.slice(0, 80) });
    return entry;
  }

  #open({ key, life }: PersonEntry): readonly InvitationEntry[] {
    const nowMs = this.#wallMs();
    return this.#options.store.state.invitations.filter(
      (one) => one.person === key && one.life === life && !one.isUsed && one.expiresWallMs > nowMs,
    );
  }
}

/** No right clock is behind the files of this program. */
const installedMs = statSync(fileURLToPath(import.meta.url)).mtimeMs;

const hashOf = (secret: string): string => createHash('sha256').update(secret).digest('hex');

const used = (entry: InvitationEntry): InvitationEntry => ({ ...entry, isUsed: true });

function later<T>(former: Versioned<T> | undefined, value: T): Versioned<T> {
  return { version: (former?.version ?? 0) + 1, value };
}

const otherSessions = ({ sessions }: Account): Versioned<number> =>
  later(sessions, randomInt(sessionMax));

/**
 * Returns a number that changes with the password, and whenever sessions are ended. If the password has changed on
 * both sides of a cut network, only one of the two remains, and sessions that began with the other one end.
 */
function generationOf({ password, sessions }: Account): number {
  const hash = createHash('sha256')
    .update(textOf([password.value, sessions.value]))
    .digest();
  return hash.readUIntBE(0, 6);
}

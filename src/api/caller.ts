/** Decides who sends a request to the API, and whether they may do what they ask for. */
import type { IncomingHttpHeaders } from 'node:http';
import { isIP, type Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { HoldfastError } from '../errors.ts';
import type { Agent } from '../contract/agent.ts';
import { fromHeader, personHeader, roleHeader } from '../contract/caller-headers.ts';
import type { NodeKeys } from '../cluster/certificates/pki.ts';
import { nodeWith, standingOf } from '../cluster/transport/dial.ts';
import { readerPaths, type Readers } from '../cluster/certificates/readers.ts';
import { type Caller, mayDo, type Role, type Route, roles } from './route.ts';

/**
 * Where a request arrives. `root`: on the socket that only root can open. `console`: on the socket of the
 * console's process, which has checked who the person is. `https`: on the port that everybody can reach.
 */
export type Place = 'root' | 'console' | 'https';

/** What a request needs. A route without a role is for administrators. */
export interface Need extends Pick<Route, 'open' | 'console'> {
  readonly role?: Role | undefined;
  /** The path of the route. Without it, readers are refused. */
  readonly path?: string;
}

export interface AdmissionOptions {
  readonly agent: Pick<Agent, 'cluster'>;
  readonly keys?: NodeKeys;
  readonly place: Place;
  readonly readers: Pick<Readers, 'nameOf'>;
  /** Returns the most that anybody may do in the console. */
  readonly maxRole: () => Role;
}

/** A request, as far as it shows who sent it. */
export interface Shown {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly raw: { readonly socket: Socket };
}

/** A name of 64 characters has at most this length when it is percent-encoded. */
const maxNameChars = 64 * 12;

/** Admits the requests that arrive at one place. */
export class Admittance {
  readonly #options: AdmissionOptions;

  constructor(options: AdmissionOptions) {
    this.#options = options;
  }

  /** Returns whether a connection to the HTTPS port is that of a server of the cluster. */
  isMember(socket: Socket): boolean {
    return isNode(this.#options, socket);
  }

  /** Returns who sent a request. */
  caller({ headers, raw: { socket } }: Shown): Caller {
    const { place, maxRole, readers } = this.#options;
    if (place === 'https' && !this.isMember(socket)) {
      // Only nodes are believed when they name a person or a role.
      const from = socket.remoteAddress ?? '';
      const reader = readers.nameOf(socket);
      if (reader === null) return { person: '', from, role: null };
      return { person: `reader:${reader}`, from, role: 'monitor' };
    }
    const person = nameIn(headers[personHeader]);
    const address = headers[fromHeader];
    const from = typeof address === 'string' && isIP(address) !== 0 ? address : '';
    const named = headers[roleHeader];
    const role = roles.find((one) => one === named) ?? null;
    if (place === 'console') {
      const most = maxRole();
      const capped = role === null || mayDo(most, role) ? role : most;
      return { person, from, role: person === '' ? null : capped };
    }
    // Another server names the role of the person for whom it forwards a request. Its own have full rights.
    return { person, from, role: place === 'root' || named === undefined ? 'admin' : role };
  }

  /** Returns who sent a request. Throws HF-API-002, -003, -014 or -040 if they may not do what it asks for. */
  admit(request: Shown, need: Need): Caller {
    const { place } = this.#options;
    const caller = this.caller(request);
    if (need.console === true) {
      // These routes reveal keys, so they do not exist for people, whatever their role.
      if (request.headers[personHeader] === undefined) return caller;
      throw new HoldfastError('HF-API-003', { method: request.method, path: request.url });
    }
    // Strangers must not use even the open routes by way of the console.
    if (need.open === true && place !== 'console') return caller;
    const role = need.role ?? 'admin';
    const isAllowed = caller.role !== null && mayDo(caller.role, role);
    if (place === 'https' && !this.isMember(request.raw.socket)) {
      if (isAllowed && readerPaths.has(need.path ?? '')) return caller;
      throw new HoldfastError(caller.role === null ? 'HF-API-002' : 'HF-API-040');
    }
    if (isAllowed) return caller;
    throw new HoldfastError('HF-API-014', { role });
  }
}

/** Returns the name in a header, or an empty string if it is not one that can be shown. */
function nameIn(header: string | string[] | undefined): string {
  if (typeof header !== 'string' || header.length > maxNameChars) return '';
  try {
    const name = decodeURIComponent(header);
    return /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u.test(name) ? '' : name;
  } catch {
    return '';
  }
}

/**
 * Returns true if the caller has shown the listed key of a node that is currently in cluster.xml.
 */
function isNode({ agent, keys }: AdmissionOptions, socket: Socket): boolean {
  const { authorized, getPeerCertificate } = socket as Partial<TLSSocket>;
  if (authorized !== true || getPeerCertificate === undefined) return false;
  const cert = (socket as TLSSocket).getPeerCertificate();
  const node = nodeWith(cert, agent.cluster().config.nodes);
  return node !== undefined && standingOf(cert, node.name, keys) === 'listed';
}

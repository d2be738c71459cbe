/**
 * Points the names of a mirror at its primary. A DNS server cannot compare epochs, but it can apply an update only if
 * a record is unchanged. The primary therefore reads the claims, compares them with its own, and makes them the
 * prerequisites of one update. However late that update arrives, it cannot undo the work of a later primary.
 */
import type { DnsConfig, DnsName } from '../config/dns-model.ts';
import { parseAddress } from '../config/values.ts';
import { HoldfastError } from '../errors.ts';
import { type Claim, claimName, readClaim, supersedes, writeClaim } from './claim.ts';
import { ask, type DnsServer } from './client.ts';
import { readKey } from './key.ts';
import { type DnsRules, dnsRules } from './rules.ts';
import { type DnsRecord, opcode, rcode, recordClass, recordType } from './wire.ts';

export interface Confirmation {
  readonly server: string;
  /** False if the server already had the right records. */
  readonly changed: boolean;
}

/** What an update needs for one name. */
interface Plan {
  readonly prerequisites: readonly DnsRecord[];
  readonly changes: readonly DnsRecord[];
}

/** How often the claims are read again at once, if they changed between the question and the update. */
const roundsMax = 3;

const refusals: Readonly<Record<number, string>> = {
  1: 'it does not understand the request (FORMERR)',
  2: 'it has a failure of its own (SERVFAIL)',
  4: 'it does not support the request (NOTIMP)',
  5: 'its configuration does not allow it (REFUSED)',
  9: 'it is not responsible for the zone (NOTAUTH)',
  10: 'a name is not in the zone (NOTZONE)',
};

/** Makes one attempt. Resolves when a DNS server has confirmed the names, and rejects with HF-DNS-… otherwise. */
export function pointNames(
  config: DnsConfig,
  claim: Claim,
  signal: AbortSignal,
  rules: DnsRules = dnsRules,
): Promise<Confirmation> {
  return withAnyServer(config, signal, rules, async (server) => {
    for (let round = 0; round < roundsMax; round++) {
      // oxlint-disable-next-line no-await-in-loop
      const outcome = await update(server, config, claim);
      if (outcome !== 'overtaken') return { server: server.addr, changed: outcome === 'changed' };
    }
    const names = config.names.map(({ name }) => name).join(', ');
    throw new HoldfastError('HF-DNS-008', { server: server.addr, names });
  });
}

/** Checks, without changing anything, that this server reaches a DNS server and that its key is accepted. */
export function checkAccess(config: DnsConfig, signal: AbortSignal): Promise<void> {
  return withAnyServer(config, signal, dnsRules, async (server) => {
    await lookUp(server, config.zone, recordType.soa);
  });
}

/** Tries the servers in order. If all fail, rejects with the error of the first one. */
async function withAnyServer<T>(
  config: DnsConfig,
  signal: AbortSignal,
  rules: DnsRules,
  work: (server: DnsServer) => Promise<T>,
): Promise<T> {
  const { port, timeoutMs } = config;
  const key = await readKey(config.keyFile);
  const errors: unknown[] = [];
  for (const addr of config.servers) {
    try {
      // oxlint-disable-next-line no-await-in-loop
      return await work({ addr, port, key, timeoutMs, signal, rules });
    } catch (error) {
      // The next server may merely not know yet that the name belongs to somebody else.
      const code = error instanceof HoldfastError ? error.code : null;
      if (code === 'HF-DNS-006' || code === 'HF-DNS-007') throw error;
      errors.push(error);
    }
  }
  throw errors[0];
}

async function update(
  server: DnsServer,
  config: DnsConfig,
  claim: Claim,
): Promise<'unchanged' | 'changed' | 'overtaken'> {
  const plans: Plan[] = [];
  // One name at a time, because DNS servers limit the number of TCP connections.
  // oxlint-disable-next-line no-await-in-loop
  for (const name of config.names) plans.push(await plan(server, name, config.ttlS, claim));
  const changes = plans.flatMap((one) => one.changes);
  if (changes.length === 0) return 'unchanged';
  const prerequisites = plans.flatMap((one) => one.prerequisites);
  const reply = await ask(server, {
    opcode: opcode.update,
    name: config.zone,
    type: recordType.soa,
    prerequisites: server.rules.updateHasPrerequisites ? prerequisites : [],
    changes,
  });
  if (reply.rcode === rcode.ok) return 'changed';
  if (reply.rcode === rcode.existsSet || reply.rcode === rcode.noSet) return 'overtaken';
  throw refusal(server, `the update of ${config.zone}`, reply.rcode);
}

async function plan(server: DnsServer, entry: DnsName, ttl: number, own: Claim): Promise<Plan> {
  const { name } = entry;
  const { a, aaaa, txt, cname } = recordType;
  const [texts, ...addresses] = await Promise.all([
    lookUp(server, claimName(name), txt),
    lookUp(server, name, a),
    lookUp(server, name, aaaa),
  ]);
  const claims = texts.flatMap(({ data }) => readClaim(data) ?? []);
  for (const found of claims) mustYield(name, found, own, server.rules);
  const mine = entry.addresses.filter(({ node }) => node === own.node).map(({ addr }) => addr);
  const wanted = [...new Set(mine)]
    .flatMap((addr) => parseAddress(addr) ?? [])
    .map(({ family, bytes }) => ({
      name,
      type: family === 'ipv4' ? a : aaaa,
      data: Buffer.from(bytes),
    }))
    .map((record): DnsRecord => ({ ...record, class: recordClass.internet, ttl }))
    .concat({
      name: claimName(name),
      type: txt,
      class: recordClass.internet,
      ttl,
      data: writeClaim(own),
    });
  // A text that is no claim may come from a wildcard. If it really exists, the prerequisite fails.
  const unchanged =
    claims.length === 0
      ? [wholeSet(claimName(name), txt, recordClass.none)]
      : texts.map((record) => ({ ...record, ttl: 0 }));
  // A server would silently ignore records that are added beside an alias.
  const noAlias = [name, claimName(name)].map((one) => wholeSet(one, cname, recordClass.none));
  const prerequisites = [...unchanged, ...noAlias];
  const present = [...texts, ...addresses.flat()];
  if (textOf(present) === textOf(wanted)) return { prerequisites, changes: [] };
  // The key needs no permission for a type that the name neither has nor gets.
  const types = new Map([...present, ...wanted].map((record) => [record.type, record.name]));
  const deletions = [...types].map(([type, owner]) => wholeSet(owner, type, recordClass.any));
  return { prerequisites, changes: [...deletions, ...wanted] };
}

/** Throws HF-DNS-006 or -007 unless the claim that was found must give way. */
function mustYield(name: string, found: Claim, own: Claim, rules: DnsRules): void {
  const record = claimName(name);
  const isOurCluster = found.cluster === own.cluster;
  if ((!isOurCluster || found.module !== own.module) && rules.foreignClaimStays) {
    const cluster = isOurCluster ? 'this cluster' : `another cluster (server ${found.node})`;
    const owner = `module ${found.module} of ${cluster}`;
    throw new HoldfastError('HF-DNS-007', { name, owner, record });
  }
  if (supersedes(own, found) || !rules.laterClaimStays) return;
  const epochOf = ({ epoch, incarnation, forced }: Claim): string => {
    const differs = found.incarnation !== own.incarnation && incarnation > 0;
    return `${epoch}${differs ? ` of incarnation ${incarnation}` : ''}${forced ? ' by force' : ''}`;
  };
  const values = { name, node: found.node, theirs: epochOf(found), ours: epochOf(own), record };
  throw new HoldfastError('HF-DNS-006', values);
}

/** With the class `none`, requires that there is no such record. With `any`, deletes all of them. */
function wholeSet(name: string, type: number, kind: number): DnsRecord {
  return { name, type, class: kind, ttl: 0, data: Buffer.alloc(0) };
}

function textOf(records: readonly DnsRecord[]): string {
  const lines = records.map(({ type, ttl, data }) => `${type} ${ttl} ${data.toString('hex')}`);
  return lines.toSorted().join();
}

async function lookUp(server: DnsServer, name: string, type: number): Promise<DnsRecord[]> {
  const question = { opcode: opcode.query, name, type, prerequisites: [], changes: [] };
  const reply = await ask(server, question);
  const what = `a question about ${name}`;
  const isAnswered = reply.rcode === rcode.ok || reply.rcode === rcode.noName;
  if (!isAnswered) throw refusal(server, what, reply.rcode);
  if (reply.isAuthoritative) {
    return reply.answers.filter((record) => record.name === name && record.type === type);
  }
  const reason = 'another server is responsible for the name';
  throw new HoldfastError('HF-DNS-005', { server: server.addr, what, reason });
}

function refusal({ addr: server }: DnsServer, what: string, code: number): Error {
  const reason = refusals[code] ?? `it answers with code ${code}`;
  return new HoldfastError('HF-DNS-005', { server, what, reason });
}

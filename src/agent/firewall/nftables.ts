/**
 * Evaluates the rules of nftables, as printed by `nft -j list ruleset` (libnftables-json(5)), for a single
 * packet.
 */
import {
  type Answer,
  bitsOf,
  type Chain,
  flagsOf,
  type Rule,
  type Stray,
  type Verdict,
} from './firewall.ts';

type Json = Readonly<Record<string, unknown>>;

export interface NftChains {
  /** Family and name of the table, as in the commands of nft. */
  readonly table: string;
  readonly chains: ReadonlyMap<string, Chain>;
  /** The base chains that packets to this server pass through. */
  readonly bases: readonly string[];
}

/**
 * Returns the tables that the packet passes through. Those of iptables are left out (see
 * iptables.ts).
 */
export function readNft(text: string, stray: Stray): readonly NftChains[] {
  const items = listOf(objectOf(JSON.parse(text))['nftables']).map(objectOf);
  const families = ['inet', stray.family === 4 ? 'ip' : 'ip6'];
  const tables = items.map(({ table }) => objectOf(table)).filter(({ name }) => name !== undefined);
  return tables.flatMap(({ family, name }) => {
    const isOf = (one: Json) => one['family'] === family && one['table'] === name;
    const chains = items.map(({ chain }) => objectOf(chain)).filter(isOf);
    const rules = items.map(({ rule }) => objectOf(rule)).filter(isOf);
    const isForeign = rules.some(({ expr }) => listOf(expr).some((one) => 'xt' in objectOf(one)));
    if (!families.includes(String(family)) || isForeign) return [];
    const read = chains.map((chain): [string, Chain] => {
      const own = rules.filter((rule) => rule['chain'] === chain['name']);
      const policy = chain['policy'] === 'drop' ? 'drop' : 'accept';
      return [String(chain['name']), { policy, rules: own.map((rule) => readRule(rule, stray)) }];
    });
    const bases = chains.filter(({ hook }) => hook === 'input' || hook === 'prerouting');
    return [
      {
        table: `${String(family)} ${String(name)}`,
        chains: new Map(read),
        bases: bases.map((chain) => String(chain['name'])),
      },
    ];
  });
}

function readRule(rule: Json, stray: Stray): Rule {
  const answers: Answer[] = [];
  let verdict: Verdict | null = null;
  for (const statement of listOf(rule['expr']).map(objectOf)) {
    const [[kind, value] = ['', null]] = Object.entries(statement);
    if (kind === 'match') answers.push(answerOf(objectOf(value), stray));
    else if (kind === 'vmap') verdict = mapped(objectOf(value), stray);
    else if (['counter', 'log', 'comment'].includes(kind)) continue;
    else verdict = verdictOf(statement) ?? verdict;
    // For any other statement, such as a rate limit or a change to a set, the result is unknown.
    if (verdict === null && kind !== 'match' && kind !== 'vmap') answers.push(null);
  }
  return { answers, verdict };
}

function verdictOf(statement: Json): Verdict | null {
  if ('accept' in statement || 'queue' in statement) return 'accept';
  if ('drop' in statement || 'reject' in statement) return 'drop';
  if ('return' in statement) return 'return';
  const target = objectOf(statement['jump'] ?? statement['goto'])['target'];
  return typeof target === 'string' ? { jump: target } : null;
}

/** Evaluates `ct state vmap { … }`. Any other map counts as accepting the packet. */
function mapped({ key, data }: Json, { state }: Stray): Verdict | null {
  if (objectOf(objectOf(key)['ct'])['key'] !== 'state') return 'accept';
  const entry = listOf(objectOf(data)['set'])
    .map(listOf)
    .find(([name]) => name === state);
  return entry === undefined ? null : verdictOf(objectOf(entry[1]));
}

function answerOf({ op, left, right }: Json, stray: Stray): Answer {
  // `in` tests whether one of these bits is set, `!` whether none of them is.
  const isAnyBit = op === 'in' || op === '!';
  const answer = equals(objectOf(left), right, isAnyBit, stray);
  return answer === null || (op !== '!=' && op !== '!') ? answer : !answer;
}

function equals(left: Json, right: unknown, isAnyBit: boolean, stray: Stray): Answer {
  const meta = objectOf(left['meta'])['key'];
  if (objectOf(left['ct'])['key'] === 'state') return isAmong(right, stray.state);
  if (meta === 'l4proto') return isAmong(right, 'tcp');
  if (meta === 'nfproto') return isAmong(right, `ipv${stray.family}`);
  if (meta === 'iif' || meta === 'iifname') return right === 'lo' ? false : null;
  const [masked, mask] = listOf(left['&']);
  const { protocol, field } = objectOf(objectOf(masked ?? left)['payload']);
  if (field === 'flags' && protocol === 'tcp')
    return hasFlags(flagsOf(stray), right, mask, isAnyBit);
  if (field === 'dport' && (protocol === 'tcp' || protocol === 'th')) {
    return stray.port === null ? null : isAmong(right, stray.port);
  }
  if (protocol === 'ip' || protocol === 'ip6') {
    if ((protocol === 'ip') !== (stray.family === 4)) return false;
    return field === 'daddr' && isAmong(right, stray.addr) === true ? true : null;
  }
  return typeof protocol === 'string' && protocol !== 'tcp' && protocol !== 'th' ? false : null;
}

function hasFlags(flags: number, right: unknown, mask: unknown, isAnyBit: boolean): Answer {
  const within = mask === undefined ? 63 : numberOf(mask);
  const wanted = numberOf(right);
  if (within === null || wanted === null) return null;
  return isAnyBit ? (flags & wanted) !== 0 : (flags & within) === wanted;
}

function numberOf(value: unknown): number | null {
  if (typeof value === 'number') return value;
  const names = Array.isArray(value) ? value : [value];
  const flat = names.flatMap((name) => {
    const either = listOf(objectOf(name)['|']);
    return either.length > 0 ? either : [name];
  });
  return flat.every((name) => typeof name === 'string') ? bitsOf(flat) : null;
}

/**
 * Compares with a single value, a list, a set or a range. Returns null if the members are not
 * shown.
 */
function isAmong(right: unknown, value: string | number): Answer {
  if (typeof right === 'string' && right.startsWith('@')) return null;
  const members = Array.isArray(right) ? right : listOf(objectOf(right)['set'] ?? [right]);
  const answers = members.map((member): Answer => {
    const [low, high] = listOf(objectOf(member)['range']);
    if (typeof low === 'number' && typeof high === 'number') {
      return low <= Number(value) && Number(value) <= high;
    }
    return typeof member === 'object' ? null : member === value;
  });
  return answers.includes(true) ? true : answers.includes(null) ? null : false;
}

function objectOf(value: unknown): Json {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? (value as Json)
    : {};
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

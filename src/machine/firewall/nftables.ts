/**
 * Evaluates the rules of nftables, as printed by `nft -j list ruleset` (libnftables-json(5)), for a single
 * packet.
 */
import {
  type Answer,
  anyOf,
  bitsOf,
  type Chain,
  flagsOf,
  isSentFrom,
  isSentTo,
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
      return [
        String(chain['name']),
        { policy, rules: own.flatMap((rule) => readRules(rule, stray)) },
      ];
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

/** A rule with a verdict map stands for one rule per entry. */
function readRules(rule: Json, stray: Stray): Rule[] {
  const answers: Answer[] = [];
  for (const statement of listOf(rule['expr']).map(objectOf)) {
    const [[kind, value] = ['', null]] = Object.entries(statement);
    const verdict = verdictOf(statement);
    if (verdict !== null) return [{ answers, verdict }];
    if (kind === 'dnat' || kind === 'redirect') return [{ answers, verdict, translates: true }];
    if (kind === 'vmap') return mapped(objectOf(value), answers, stray);
    if (kind === 'match') answers.push(answerOf(objectOf(value), stray));
    // For any other statement, such as a rate limit or a change to a set, the result is unknown.
    else if (!['counter', 'log', 'comment'].includes(kind)) answers.push(null);
  }
  return [];
}

function verdictOf(statement: Json): Verdict | null {
  if ('accept' in statement || 'queue' in statement) return 'accept';
  if ('drop' in statement || 'reject' in statement) return 'drop';
  if ('return' in statement) return 'return';
  const target = objectOf(statement['jump'] ?? statement['goto'])['target'];
  return typeof target === 'string' ? { jump: target, isGoto: 'goto' in statement } : null;
}

/** A named map counts as accepting the packet, because its entries are not shown. */
function mapped({ key, data }: Json, answers: readonly Answer[], stray: Stray): Rule[] {
  if (typeof data === 'string') return [{ answers, verdict: 'accept' }];
  return listOf(objectOf(data)['set'])
    .map(listOf)
    .map(([right, verdict]) => ({
      answers: [...answers, answerOf({ op: '==', left: key, right }, stray)],
      verdict: verdictOf(objectOf(verdict)),
    }));
}

function answerOf({ op, left, right }: Json, stray: Stray): Answer {
  const [operand = left, mask] = listOf(objectOf(left)['&']);
  const { payload, meta, ct, fib } = objectOf(operand);
  const { protocol, field } = objectOf(payload);
  // A test of a header that the packet lacks fails even if it is negated.
  const transport = stray.isUdp ? 'udp' : 'tcp';
  const headers = ['ether', 'vlan', stray.family === 4 ? 'ip' : 'ip6', transport, 'th'];
  if (typeof protocol === 'string' && !headers.includes(protocol)) return false;
  const { flags, result } = objectOf(fib);
  const words = [protocol, field, ct && 'ct', objectOf(meta ?? ct)['key'], flags, result];
  const name = words
    .flat()
    .filter((word) => typeof word === 'string')
    .join(' ');
  // `in` tests whether one of these bits is set, `!` whether none of them is.
  const isAnyBit = op === 'in' || op === '!';
  let answer: Answer = null;
  if (name === 'tcp flags') answer = hasFlags(flagsOf(stray), right, mask, isAnyBit);
  else if (mask === undefined) answer = equals(name, rangeOf(String(op), right) ?? right, stray);
  return answer === null || (op !== '!=' && op !== '!') ? answer : !answer;
}

/** Turns a comparison such as `> 1023` into a range. */
function rangeOf(op: string, limit: unknown): Json | null {
  if (!/^[<>]/.test(op)) return null;
  if (typeof limit !== 'number') return {};
  const gap = op.endsWith('=') ? 0 : 1;
  return { range: op.startsWith('<') ? [0, limit - gap] : [limit + gap, Infinity] };
}

function equals(name: string, right: unknown, stray: Stray): Answer {
  const some = (test: (member: string) => Answer): Answer =>
    anyOf(membersOf(right).map(textOf).map(test));
  switch (name) {
    case 'ct state':
      return isAmong(right, stray.state);
    case 'ct status':
      return stray.mayBeTranslated === true ? null : false;
    case 'ct helper':
      return false;
    // Without /etc/protocols, nft prints the number.
    case 'l4proto':
    case 'ip protocol':
    case 'ip6 nexthdr':
      return anyOf((stray.isUdp ? ['udp', 17] : ['tcp', 6]).map((one) => isAmong(right, one)));
    case 'nfproto':
      return isAmong(right, `ipv${stray.family}`);
    case 'protocol':
    case 'ether type':
      return isAmong(right, stray.family === 4 ? 'ip' : 'ip6');
    case 'pkttype':
      return isAmong(right, 'host');
    case 'daddr type':
      return isAmong(right, 'local');
    case 'iif':
    case 'iifname':
    case 'iiftype':
      return some((device) => (device === 'lo' || device === 'loopback' ? false : null));
    case 'ip saddr':
    case 'ip6 saddr':
      return some(isSentFrom);
    case 'ip daddr':
    case 'ip6 daddr':
      return some((network) => isSentTo(network, stray));
    case 'tcp dport':
    case 'udp dport':
    case 'th dport':
      return stray.port === null ? null : isAmong(right, stray.port);
    default:
      return null;
  }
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
  const answers = membersOf(right).map((member): Answer => {
    const [low, high] = listOf(objectOf(member)['range']);
    if (typeof low === 'number' && typeof high === 'number') {
      return low <= Number(value) && Number(value) <= high;
    }
    return typeof member === 'object' ? null : member === value;
  });
  return anyOf(answers);
}

function membersOf(right: unknown): readonly unknown[] {
  return [objectOf(right)['set'] ?? right].flat();
}

/** Returns a name, an address or a network as text, and anything else as an empty one. */
function textOf(member: unknown): string {
  const { addr, len } = objectOf(objectOf(member)['prefix']);
  if (typeof addr === 'string') return `${addr}/${Number(len)}`;
  return typeof member === 'string' ? member : '';
}

function objectOf(value: unknown): Json {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? (value as Json)
    : {};
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

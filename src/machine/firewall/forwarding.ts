/** Picks the rules that decide about packets which this server forwards. */
import type { Rulesets } from './rulesets.ts';

interface Line {
  readonly table: string;
  readonly chain: string;
  readonly text: string;
  readonly isForwarding: boolean;
}

type Item = Readonly<Record<string, string>>;

function nftLines(json: string): Line[] {
  const volatile = ['handle', 'packets', 'bytes', 'comment'];
  const { nftables = [] } = JSON.parse(json || '{}', (name, value: unknown) =>
    volatile.includes(name) ? undefined : value,
  ) as { nftables?: { chain?: Item; rule?: Item }[] };
  return nftables.flatMap(({ chain, rule }) => {
    const { family, table, name, hook = '', policy, chain: own = name } = chain ?? rule ?? {};
    if (own === undefined || (chain && policy !== 'drop' && hook === '')) return [];
    const text = rule ? JSON.stringify(rule) : policy === 'drop' ? 'drop' : '';
    const isForwarding = /^(?:forward|p\w+routing)$/.test(hook);
    return { table: `${family} ${table}`, chain: own, text, isForwarding };
  });
}

const iptablesLines = (saved: string): Line[] =>
  saved.split(/^\*/m).flatMap((part) =>
    Array.from(part.matchAll(/^(?:-A |:(?=\S+ DROP))(\S+)[^[\n]*/gm), ([text, chain = '']) => ({
      ...{ table: part.split('\n', 1).join(), chain, text },
      isForwarding: /^(?:FORWARD|P\w+ROUTING)$/.test(chain),
    })),
  );

/** Returns them as a text that is the same on servers which differ only in their `own` addresses. */
export function forwardingRules({ nft, iptables, ip6tables }: Rulesets, own: readonly string[]) {
  const texts = [nftLines(nft), iptablesLines(iptables), iptablesLines(ip6tables)].flatMap(
    (all) => {
      const reached = new Set(all.filter(({ isForwarding }) => isForwarding));
      for (const { table, chain, text } of reached) {
        const chains = [chain, ...(text.match(/(?<="target":"| -[jg] )[^"\s]+/g) ?? [])];
        for (const one of all)
          if (one.table === table && chains.includes(one.chain)) reached.add(one);
      }
      // The order of the rules in a chain counts, but not that of the chains.
      const placeOf = ({ table, chain }: Line): string => `${table} ${chain}`;
      return all
        .filter((one) => reached.has(one) && one.text !== '')
        .sort((a, b) => placeOf(a).localeCompare(placeOf(b)))
        .map((one) => `${placeOf(one)} ${one.text}`);
    },
  );
  return [...new Set(texts)]
    .join('\n')
    .replace(/[\da-f.:]+/g, (word) => (own.includes(word) ? '' : word));
}

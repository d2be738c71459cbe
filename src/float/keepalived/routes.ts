/** Translates `virtual_routes` into the words of `ip route`, from which keepalived differs a little. */
import { floatAddress } from '../module.ts';
import type { Ledger } from './ledger.ts';
import type { Directive } from './syntax.ts';

export interface VirtualRoute {
  readonly to: string;
  readonly gateways: readonly string[];
  /** The devices whose loss is a fault. */
  readonly tracked: readonly string[];
}

const synonyms = new Map(
  Object.entries({
    gw: 'via',
    oif: 'dev',
    priority: 'metric',
    preference: 'metric',
    dsfield: 'tos',
  }),
);
const types = /^(unicast|local|blackhole|unreachable|prohibit|throw)$/;
const withAddress = /^(via|or|src|from)$/;
const withValue =
  /^(dev|table|vrf|scope|metric|tos|weight|mtu|advmss|hoplimit|window|cwnd|initcwnd|initrwnd|ssthresh|rtt|rttvar|rto_min|reordering|realms|quickack|congctl|features|pref)$/;

export function routesOf({ block }: Directive, ledger: Ledger): readonly VirtualRoute[] {
  return ledger.entries(block, 'virtual_routes').flatMap((entry) => {
    const route = routeOf([entry.keyword, ...entry.args]);
    if (route !== null) return [route];
    ledger.note(
      entry,
      'open',
      'This route was not understood, and was left out. Correct it, or add it to <float> as <route to="…"/>, in the words of `ip route`.',
    );
    return [];
  });
}

function routeOf(all: readonly string[]): VirtualRoute | null {
  const words = all.filter((word) => !/^(to|inet6?|no_track|prepend)$/.test(word));
  const type: string[] = [];
  const targets: string[] = [];
  const options: (readonly [name: string, value?: string])[] = [];
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const name = synonyms.get(word) ?? word;
    if (types.test(name)) type.push(name);
    else if (name === 'onlink' || name === 'nexthop') options.push([name]);
    // As in keepalived, the protocol is replaced by one that marks the route as ours.
    else if (name === 'protocol' || name === 'proto') words.shift();
    else if (withAddress.test(name) || withValue.test(name)) {
      const value = words.splice(0, words[0] === 'lock' ? 2 : 1).join(' ');
      if (value === '' || (withAddress.test(name) && !isNetwork(value))) return null;
      options.push([name, value]);
    } else targets.push(word);
  }
  const valuesOf = (form: RegExp) =>
    options.flatMap(([name, value = '']) => (form.test(name) ? value : []));
  const [target = ''] = targets;
  const isIpv6 =
    target === 'default6' || all.includes('inet6') || valuesOf(withAddress).join().includes(':');
  const network = /^(default6?|any|all)$/.test(target) ? (isIpv6 ? '::/0' : '0.0.0.0/0') : target;
  if (targets.length !== 1 || !isNetwork(network)) return null;
  const gateways = valuesOf(/^(via|or)$/);
  const devices = valuesOf(/^dev$/);
  // `via A or B` is the former way to write two next hops.
  const rest = all.includes('or')
    ? [
        ...options.filter(([name]) => !/^(via|or|dev)$/.test(name)),
        ...gateways.map((one) => ['nexthop via', one, ...devices.map((name) => `dev ${name}`)]),
      ]
    : options;
  const to = [...type, network, ...rest.flat()].join(' ');
  return { to, gateways, tracked: all.includes('no_track') ? [] : devices };
}

const isNetwork = (text: string): boolean =>
  floatAddress(text.replace(/\/0$/, ''), undefined) !== null;

/**
 * The option `--arrival`, such as `route` or `balancer:9011,mode=passthrough`. Every command and
 * page that sets up a module writes its userconfig.xml for ARP, and then passes it through here.
 */
import { HoldfastError } from '../errors.ts';
import type { Arrival } from './model.ts';
import {
  changeValue,
  editXml,
  elementsIn,
  ensureChild,
  removeElements,
  setValue,
  type Spelled,
  valueIn,
} from './spelling.ts';
import { plainText } from './text.ts';

type Settings = Readonly<Record<string, string>>;

interface Way {
  readonly arrival: Arrival;
  /** The attribute that a value without a name is for. */
  readonly main?: string;
  readonly defaults?: Settings;
}

const ways = new Map<string, Way>([
  ['arp', { arrival: 'arp' }],
  ['balancer', { arrival: 'balancer', main: 'port', defaults: { port: '9010' } }],
  ['route', { arrival: 'route' }],
  ['aws', { arrival: 'provider', main: 'region', defaults: { type: 'aws' } }],
  ['hetzner', { arrival: 'provider', defaults: { type: 'hetzner' } }],
  ['provider', { arrival: 'provider', main: 'type', defaults: { type: 'script' } }],
]);

export interface ArrivalChoice extends Way {
  /** Attributes for `<balancer>` or `<provider>`, which are checked with the rest of the file. */
  readonly settings: Settings;
}

/** Throws HF-SETUP-012. */
export function parseArrival(option: string): ArrivalChoice {
  const refusal = (reason: string) => new HoldfastError('HF-SETUP-012', { option, reason });
  const [name = '', ...words] =
    plainText(option)
      .replace(/^(\s*\w+)\s*[:=]/, '$1 ')
      .replace(/\s*=\s*/g, '=')
      .replace(/["']/g, '')
      .match(/[^\s,;]+/g) ?? [];
  const way = ways.get(name.toLowerCase());
  if (way === undefined) throw refusal(`the ways are ${[...ways.keys()].join(', ')}`);
  if (way.defaults === undefined && words.length > 0) throw refusal(`${name} has no settings`);
  const settings = new Map<string, string>();
  let key = way.main;
  for (const word of words) {
    const [, named, value = word] = /^([a-z]\w*)=(.*)$/i.exec(word) ?? [];
    key = named?.toLowerCase() ?? key;
    if (key === undefined) throw refusal(`${word} does not have the form NAME=VALUE`);
    if (named !== undefined && settings.has(key)) throw refusal(`it has two values for ${key}`);
    // Further words belong to a list, such as that of the route tables.
    const all = `${settings.get(key) ?? ''} ${value}`.trim();
    settings.set(key, ['mode', 'type', 'region'].includes(key) ? all.toLowerCase() : all);
  }
  return { ...way, settings: Object.fromEntries(settings) };
}

/** Returns whether the virtual IPs are those of a balancer, and thus never on the servers. */
export function isProxied(option = 'arp'): boolean {
  const { arrival, settings } = parseArrival(option);
  return arrival === 'balancer' && settings['mode'] !== 'passthrough';
}

/**
 * Returns a userconfig.xml whose addresses arrive as the option says. One that already agrees with
 * it is returned unchanged. Throws HF-SETUP-012.
 */
export function withArrival(xml: string, option: string | undefined): string {
  if (option === undefined) return xml;
  const choice = parseArrival(option);
  return editXml(xml, (file) => {
    const [service] = elementsIn(file, 'service');
    const interfaces = elementsIn(file, 'interface');
    if (service === undefined || interfaces.length === 0)
      throw new HoldfastError('HF-SETUP-012', { option, reason: 'the module has no virtual IP' });
    for (const iface of interfaces) setArrival(iface, choice.arrival);
    setElement(service, choice);
    if (isProxied(option)) listenEverywhere(service);
  });
}

function setArrival(iface: Spelled, arrival: Arrival): void {
  if ((valueIn(iface, 'arrival') ?? 'arp') === arrival) return;
  setValue(iface, 'arrival', arrival);
  // Only a switch can deliver each packet to all servers of a farm.
  for (const farm of elementsIn(iface, 'virtual_interface')) {
    changeValue(farm, 'type', () => 'vmac_directed');
    farm.attributes.delete('addr');
  }
}

/** A ready-made module that listens on its virtual IP uses all addresses if `VIP` is empty. */
function listenEverywhere(service: Spelled): void {
  for (const ready of elementsIn(service, 'ready'))
    changeValue(ready, 'addr', (addr) => addr.replace('%VIP%', '127.0.0.1'));
  for (const variable of elementsIn(service, 'var'))
    if (valueIn(variable, 'name') === 'VIP') setValue(variable, 'value', '');
}

function setElement(service: Spelled, { arrival, defaults, settings }: ArrivalChoice): void {
  const type = settings['type'] ?? defaults?.['type'];
  removeElements(service, (one) => one.name === 'provider' && valueIn(one, 'type') !== type);
  if (defaults === undefined) return;
  const element = ensureChild(service, arrival);
  const missing = Object.entries(defaults).filter(([name]) => !element.attributes.has(name));
  for (const [name, value] of [...missing, ...Object.entries(settings)])
    setValue(element, name, value);
}

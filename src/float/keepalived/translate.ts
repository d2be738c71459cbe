/** Translates the configuration of one server. Each sync group, and each instance outside one, is its share of a module. */
import { isNear, networkOf } from '../../config/reach.ts';
import { isLinkLocal } from '../../config/values.ts';
import { type Float, type FloatAddress, floatAddress } from '../module.ts';
import { type Finding, Ledger, named } from './ledger.ts';
import { routesOf } from './routes.ts';
import { Checks, type Context, type Machine, notifyOf } from './scripts.ts';
import type { Directive, Syntax } from './syntax.ts';

/** What one server's file says about a module. */
export interface Share extends Omit<Float, 'priorities'> {
  readonly at: Directive;
  readonly priority: number;
  /** Where the commands of this server's file come from. */
  readonly places?: ReadonlyMap<string, Directive>;
}

export interface Translation {
  readonly shares: readonly Share[];
  readonly findings: readonly Finding[];
}

/** In VRRP, this priority belongs to the owner of the address. */
const owner = 255;

export function translate(
  { directives: root, skipped }: Syntax,
  machine: Machine,
  servers: readonly string[],
): Translation {
  const ledger = new Ledger();
  const globals = ledger.all(root, 'global_defs').flatMap(({ block }) => block ?? []);
  const account = ledger.one(globals, 'script_user', 2)?.args;
  const scriptSecurity = ledger.all(globals, 'enable_script_security').length > 0;
  const hasUser = account !== undefined || machine.user !== 'root';
  const places = new Map<string, Directive>();
  const context: Context = {
    ledger,
    machine,
    root,
    account: account ?? [machine.user],
    security: scriptSecurity ? (hasUser ? 'on' : 'unowned') : 'off',
    places,
  };
  const checks = new Checks(context);
  const single = new Map<string, Directive>();
  for (const at of named(root, 'vrrp_instance')) {
    const [name = ''] = at.args;
    if (single.has(name))
      ledger.note(
        at,
        'open',
        'An earlier instance has the same name, so this one was left out. Rename it.',
      );
    else single.set(name, at);
  }
  ledger.all([...single.values()], 'vrrp_instance', 1);
  const groups = ledger
    .all(root, 'vrrp_sync_group', 1)
    .map((at) => groupOf(at, single, checks, context));
  const all = [
    ...groups,
    ...[...single.values()].map((at) => instanceOf(at, false, checks, context)),
  ];
  checks.noteUnused();
  for (const { at } of all.filter(({ addresses }) => addresses.length === 0)) {
    ledger.note(
      at,
      'open',
      'It has no usable address, so nothing in it was written. Add a virtual_ipaddress.',
    );
  }
  for (const at of skipped) {
    const id = at.keyword.replace(/^@\^?/, '').toLowerCase();
    if (at.keyword === 'include') {
      ledger.note(
        at,
        'open',
        'No file matches. If this is a copy, copy all of /etc/keepalived with it.',
      );
    } else if (servers.some((server) => server.toLowerCase().split('.')[0] === id)) {
      ledger.note(at, 'translated', 'This line applies only to some of the servers.');
    } else {
      ledger.note(
        at,
        'open',
        "None of the given servers has this name, so the line was left out. Name the file for that server too, or write the server's name here.",
      );
    }
  }
  return {
    shares: all
      .filter(({ addresses }) => addresses.length > 0)
      .map((share) => ({ ...share, scriptSecurity, places })),
    findings: ledger.findings([...root, ...skipped]),
  };
}

/** Removes the members of the group from `single`. */
function groupOf(
  at: Directive,
  single: Map<string, Directive>,
  checks: Checks,
  context: Context,
): Share {
  const { ledger } = context;
  const weighing = ['sync_group_tracking_weight', 'global_tracking'].flatMap((keyword) =>
    ledger.all(at.block, keyword),
  );
  const members = ledger.entries(at.block, 'group').flatMap((entry) =>
    [entry.keyword, ...entry.args].flatMap((name) => {
      const found = single.get(name);
      if (found !== undefined && single.delete(name))
        return [instanceOf(found, weighing.length === 0, checks, context)];
      ledger.note(
        entry,
        'open',
        'No instance has this name, or it is already in a group. Correct the name.',
      );
      return [];
    }),
  );
  const { priority = 100, preemptMs = null } = members[0] ?? {};
  for (const one of members.filter(
    (one) => one.priority !== priority || one.preemptMs !== preemptMs,
  )) {
    ledger.note(
      one.at,
      'open',
      "Its priority or preemption differs from that of the group's first instance, which was used. Check <float>.",
    );
  }
  const tracks = [...members.flatMap((one) => one.tracks), ...checks.tracksOf(at, null)];
  return {
    at,
    priority,
    preemptMs,
    addresses: members.flatMap(({ addresses }) => addresses),
    routes: members.flatMap(({ routes = [] }) => routes),
    // A weight counts once, however many members have it.
    tracks: [...new Map(tracks.map((track) => [JSON.stringify(track), track])).values()],
    notify: [...members.flatMap(({ notify }) => notify), ...notifyOf(at, 0, context)],
  };
}

function instanceOf(at: Directive, isSynced: boolean, checks: Checks, context: Context): Share {
  const { ledger } = context;
  const { block } = at;
  const state = ledger.one(block, 'state');
  const isMaster = state?.args[0]?.toUpperCase() === 'MASTER';
  if (state !== undefined && !isMaster && state.args[0]?.toUpperCase() !== 'BACKUP') {
    ledger.note(state, 'open', 'As in keepalived, this counts as BACKUP. Write MASTER or BACKUP.');
  }
  const priority =
    ledger.whole(ledger.one(block, 'priority'), 1, owner) ?? (isMaster ? owner : 100);
  const device = ledger.one(block, 'interface')?.args[0];
  const listed = ['virtual_ipaddress', 'virtual_ipaddress_excluded']
    .flatMap((keyword) => ledger.entries(block, keyword))
    .flatMap((entry) => addressOf(entry, device, context).map((address) => ({ entry, address })));
  const addresses = listed.map(({ address }) => address);
  const virtual = routesOf(at, ledger);
  const gateways = virtual.flatMap((route) => route.gateways);
  const routes = [
    ...networkRoutes(listed, gateways, context),
    ...virtual.map(({ to }) => ({ to })),
  ];
  const inGroup = isSynced ? 'in a sync group' : null;
  const tracks = [...checks.tracksOf(at, priority === owner ? 'at priority 255' : inGroup)];
  // keepalived tracks the device of its adverts, while a module tracks only those of its addresses by itself.
  const isApart = device !== undefined && addresses.every((one) => one.device !== device);
  if (isApart && ledger.one(block, 'dont_track_primary', 0) === undefined) {
    tracks.push({ name: device, kind: 'interface', target: device, weight: 0 });
  }
  for (const name of virtual.flatMap(({ tracked }) => tracked)) {
    const known = [...addresses.map((one) => one.device), ...tracks.map(({ target }) => target)];
    if (!known.includes(name)) tracks.push({ name, kind: 'interface', target: name, weight: 0 });
  }
  const preemptMs = preemptionOf(at, isMaster, ledger);
  return {
    at,
    priority,
    preemptMs,
    addresses,
    routes,
    tracks,
    notify: notifyOf(at, priority, context),
  };
}

/** A prefix adds no route by itself, but a gateway in a network that only the holder is on needs one. */
function networkRoutes(
  listed: readonly { readonly entry: Directive; readonly address: FloatAddress }[],
  gateways: readonly string[],
  { ledger, machine }: Context,
): readonly { readonly to: string }[] {
  const own = machine.addresses.filter(({ addr }) =>
    listed.every(({ address }) => address.addr !== addr),
  );
  return listed.flatMap(({ entry, address: { addr, prefix = 128, device } }) => {
    if (prefix >= (addr.includes(':') ? 128 : 32) || own.some((one) => isNear(one, addr)))
      return [];
    if (device !== undefined && gateways.some((one) => isNear({ addr, prefix }, one))) {
      // With this metric, a server that is on the network after all keeps using its own route.
      return [{ to: `${networkOf(addr, prefix)}/${prefix} dev ${device} src ${addr} metric 2048` }];
    }
    ledger.note(
      entry,
      'open',
      'Holdfast adds no route to this network. Make sure that each server has its own address there, or add a <route> to <float>.',
    );
    return [];
  });
}

/** Unlike Holdfast, keepalived preempts by default. */
function preemptionOf({ block }: Directive, isMaster: boolean, ledger: Ledger): number | null {
  const switches = [ledger.one(block, 'preempt', 0), ledger.one(block, 'nopreempt', 0)];
  const never =
    block?.findLast((one) => switches.includes(one)) === switches[1] ? switches[1] : undefined;
  const delay = ledger.one(block, 'preempt_delay');
  if (isMaster) {
    for (const at of [never, delay].filter((one) => one !== undefined)) {
      ledger.note(
        at,
        'open',
        'keepalived ignores this with "state MASTER", and so does the module. If you want it, write "state BACKUP".',
      );
    }
    return 0;
  }
  if (never === undefined) return ledger.ms(delay) ?? 0;
  if (delay !== undefined) ledger.note(delay, 'unneeded', 'It has no effect with nopreempt.');
  return null;
}

function addressOf(
  entry: Directive,
  fallback: string | undefined,
  { ledger }: Context,
): readonly FloatAddress[] {
  const open = (text: string): void => ledger.note(entry, 'open', text);
  const form = 'Write one ADDRESS[/PREFIX] [dev DEVICE] per line.';
  const address = floatAddress(entry.keyword, fallback);
  if (address === null) {
    open(`This is not an IP address. ${form}`);
    return [];
  }
  if (isLinkLocal(address.addr)) {
    open(
      'A link-local address is left out. If hosts use it as their gateway, add it to the module.',
    );
    return [];
  }
  const words = [...entry.args];
  let device = fallback;
  while (words.length > 0) {
    const option = words.shift()?.toLowerCase() ?? '';
    if (option === 'dev' && words.length > 0) device = words.shift();
    else if (!['label', 'brd', 'broadcast', 'scope', 'peer', 'preferred_lft'].includes(option)) {
      open(`Some words after the address were left out. ${form}`);
    } else if (words.shift() !== 'global') {
      open(`The address is added without its "${option}". Make sure that nothing depends on that.`);
    }
  }
  return [{ ...address, device }];
}

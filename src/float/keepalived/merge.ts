/** Joins the files of all servers, each of which knows only its own priority, into modules that are the same everywhere. */
import { HoldfastError } from '../../errors.ts';
import { secureFunction } from '../../module/script-security.ts';
import { type Float, type FloatAddress, freeName } from '../module.ts';
import { type Finding, taskAt } from './ledger.ts';
import { type Machine, shellWord } from './scripts.ts';
import { type Directive, readSyntax } from './syntax.ts';
import { type Share, translate } from './translate.ts';
import { whyTooLight } from './weights.ts';

export interface Source {
  readonly server: string;
  readonly file: string;
}

/** Where a module comes from in the file of one server. */
export interface Origin {
  readonly module: string;
  readonly server: string;
  readonly at: Directive;
  /** The directive of each command and tracked device. */
  readonly places: ReadonlyMap<string, Directive>;
  /** The commands that bin/notify calls on this server. */
  readonly notifiers: readonly string[];
}

export interface Imported {
  readonly modules: readonly { readonly name: string; readonly float: Float }[];
  readonly findings: readonly Finding[];
  readonly origins?: readonly Origin[];
}

type Part = Share & { readonly server: string };
type Parts = readonly [best: Part, ...others: Part[]];
type Report = (part: Part, text: string) => void;

/** A server cannot have more modules. */
const modulesMax = 32;

/** The result does not depend on the order of the sources. Throws HF-CLI-003, HF-IMPORT-001 and -002. */
export function importKeepalived(sources: readonly Source[], machine: Machine): Imported {
  const servers = sources.map(({ server }) => server);
  const read = sources
    .toSorted((a, b) => a.server.localeCompare(b.server, 'en'))
    .map(({ server, file }) => ({
      server,
      ...translate(readSyntax(file, server), machine, servers),
    }));
  const findings = read.flatMap((one) => one.findings);
  const report: Report = ({ at }, text) => void findings.push(taskAt(at, text));
  const parts = read.flatMap(({ server, shares }) => shares.map((share) => ({ ...share, server })));
  const names = new Set<string>();
  const origins: Origin[] = [];
  const modules = matched(parts, report).map((own) => {
    const [{ at, places }] = own;
    const name = freeName(at.args[0] ?? '', names);
    const float = joined(own, report);
    for (const track of float.tracks) {
      const why = whyTooLight(track, float);
      if (why !== null) findings.push(taskAt(places?.get(track.target) ?? at, why));
    }
    origins.push(...own.map((part) => originOf(name, part)));
    return { name, float };
  });
  // One file may serve several servers.
  const once = [...new Map(findings.map((one) => [JSON.stringify(one), one])).values()];
  return {
    modules,
    origins,
    findings: once.sort((a, b) => a.file.localeCompare(b.file, 'en') || a.line - b.line),
  };
}

function originOf(module: string, { server, at, places = new Map(), notify }: Part): Origin {
  const notifiers = [...places]
    .filter(
      ([command, { keyword }]) =>
        /^notify/i.test(keyword) && notify.some((line) => line.includes(command)),
    )
    .map(([command]) => command);
  return { module, server, at, places, notifiers };
}

/** Parts belong together if they share an address, because names may differ between servers. */
function matched(parts: readonly Part[], report: Report): readonly Parts[] {
  const modules: [Part, ...Part[]][] = [];
  for (const part of parts.toSorted((a, b) => b.priority - a.priority)) {
    const own = new Set(part.addresses.map(({ addr }) => addr));
    const module = modules.find(([best]) => best.addresses.some(({ addr }) => own.has(addr)));
    if (module === undefined) modules.push([part]);
    else if (module.every(({ server }) => server !== part.server)) module.push(part);
    else
      report(
        part,
        'Another block of this server already belongs to the module with its address, so this one was left out. Use the same sync groups everywhere, and each address once.',
      );
    if (modules.length > modulesMax) {
      const { file, line } = part.at;
      throw new HoldfastError(
        'HF-IMPORT-002',
        { what: 'sync groups and single instances', limit: modulesMax },
        { file, line },
      );
    }
  }
  return modules;
}

/** What a module cannot say for each server, in a form that can be compared. */
const common: Readonly<Record<string, (part: Part) => readonly unknown[]>> = {
  addresses: ({ addresses }) => addresses.map(({ addr, prefix }) => [addr, prefix]),
  checks: ({ tracks }) => tracks.map((track) => ({ ...track, name: '' })),
  'settings for preemption': ({ preemptMs }) => [preemptMs],
};

/** Where the servers disagree, the one with the highest priority decides. */
function joined(parts: Parts, report: Report): Float {
  const [best, ...others] = parts;
  if (others.length === 0) {
    report(
      best,
      `Only the priority of ${best.server} is known (${best.priority}), so other servers get 100. Name the files of all servers in one command, each as SERVER=FILE.`,
    );
  }
  for (const [what, pick] of Object.entries(common)) {
    const textOf = (part: Part) =>
      pick(part)
        .map((one) => JSON.stringify(one))
        .sort()
        .join();
    for (const part of others.filter((one) => textOf(one) !== textOf(best))) {
      report(
        part,
        `The ${what} of ${part.server} differ from those of ${best.server}, which were used. Make them the same, or edit the module.`,
      );
    }
  }
  const routes = routesOf(parts);
  return {
    addresses: addressesOf(parts, report),
    priorities: parts.map(({ server, priority }) => [server, priority]),
    preemptMs: best.preemptMs,
    tracks: best.tracks,
    notify: notifyOf(parts),
    ...(routes.length > 0 && { routes }),
    ...(parts.some((part) => part.scriptSecurity) && { scriptSecurity: true }),
  };
}

/** A route may need an earlier one, so if the servers differ at all, each keeps its whole list. */
function routesOf(parts: Parts): NonNullable<Float['routes']> {
  if (new Set(parts.map(({ routes }) => JSON.stringify(routes))).size === 1)
    return parts[0].routes ?? [];
  return parts.flatMap(({ server, routes = [] }) => routes.map(({ to }) => ({ to, host: server })));
}

function addressesOf([best, ...others]: Parts, report: Report): readonly FloatAddress[] {
  const devices = new Map(best.addresses.map(({ addr, device }) => [addr, device]));
  const disputed = new Set<string>();
  for (const part of others) {
    for (const { addr, device } of part.addresses) {
      if (!devices.has(addr) || devices.get(addr) === device) continue;
      disputed.add(addr);
      report(
        part,
        `${part.server} and ${best.server} name different devices, so each uses the one in the network of the address. Make sure that it has one.`,
      );
    }
  }
  return best.addresses.map((one) =>
    disputed.has(one.addr) ? { ...one, device: undefined } : one,
  );
}

/** Scripts often differ between servers, for example because they are given the address of the peer. */
function notifyOf(parts: Parts): readonly string[] {
  const [{ notify }] = parts;
  const isCommon = parts.every((part) => part.notify.join('\n') === notify.join('\n'));
  if (isCommon && notify.length === 0) return [];
  // A server that is added later does the same as the one with the lowest priority.
  const branches = parts.flatMap((part) => [
    `${shellWord(part.server)}${part === parts.at(-1) ? ' | *' : ''})`,
    ...[...part.notify, ';;'].map((line) => `    ${line}`),
  ]);
  const calls = isCommon ? notify : ['case $HOLDFAST_NODE in', ...branches, 'esac'];
  return [
    ...(parts.some((part) => part.scriptSecurity) ? [secureFunction] : []),
    ...calls,
    '# Scripts that were written for keepalived do not expect their exit code to count.',
    'exit 0',
  ];
}

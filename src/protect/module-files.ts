/** Writes the module for an application: the generic mirror or farm, with its own userconfig.xml. */
import { moduleName } from '../agent/watch/service-module.ts';
import { element, type Lines, unlessEmpty, userconfigFile } from '../config/xml-writer.ts';
import type { ServicePort } from '../core/checks/services.ts';
import { folderEntries } from '../module/package.ts';
import { templateFolder } from '../module/templates.ts';
import { writeZip } from '../module/zip.ts';
import { unique } from './commands.ts';
import type { Application } from './discover.ts';
import { inspectionScript } from './inspection-script.ts';
import type { Hooks } from './presets/preset.ts';

export type Ready = { readonly port: number; readonly addr: string } | { readonly exec: string };

export interface Design {
  readonly app: Application;
  readonly vips: readonly string[];
  /** For a farm: the device of each virtual IP, or an empty text for the default. */
  readonly devices: readonly string[];
  readonly servers: readonly string[];
  /** The networks that all servers are in. The first one carries the replication. */
  readonly lans: readonly string[];
  readonly timing: string;
  readonly ready: Ready | null;
  /** The ports for clients. */
  readonly served: readonly ServicePort[];
}

const paths = (name: string, all: Lines): Lines => all.flatMap((path) => element(name, { path }));

function readyXml(ready: Ready | null): Lines {
  if (ready === null) return [];
  const how =
    'exec' in ready ? { kind: 'script', path: 'ready', timeout: '5s' } : { kind: 'tcp', ...ready };
  return element('ready', { ...how, failures: 3, action: 'restart' });
}

function mirrorXml({ app, vips, servers, lans, timing, ready }: Design): Lines {
  const heartbeats = lans.map((name, at) =>
    element('heartbeat', at === 0 ? { name, ident: 'flow' } : { name }),
  );
  const skipped = paths(
    'notreplicated',
    unique(app.presets.flatMap((one) => one.notReplicated ?? [])),
  );
  const dirs = app.directories.map(({ path }) => element('replicated', { dir: path }, skipped));
  const exported = app.presets.some((one) => one.exported) && { export: 'on' };
  const interfaces = vips.map((addr) =>
    element(
      'interface',
      {},
      element('real_interface', {}, element('virtual_addr', { addr, where: 'one_side_alias' })),
    ),
  );
  return [
    ...element('heart', { servers: servers.join(' '), timing }, ...heartbeats, readyXml(ready)),
    ...unlessEmpty(element('rfs', { async: 'none', ack: app.ack, ...exported }, ...dirs)),
    ...element('vip', {}, element('interface_list', {}, ...interfaces)),
  ];
}

function farmXml({ vips, devices, ready, served }: Design): Lines {
  const interfaces = unique(devices).map((name) => {
    const addrs = vips
      .filter((_, at) => devices[at] === name)
      .map((addr) => element('virtual_addr', { addr, where: 'alias' }));
    return element(
      'interface',
      name === '' ? {} : { name },
      element('virtual_interface', { type: 'vmac_invisible' }, ...addrs),
    );
  });
  const rules = served.map(({ port, protocol }) =>
    element('rule', { port, proto: protocol, filter: 'on_addr' }),
  );
  const balancing = element('loadbalancing_list', {}, element('group', { name: 'app' }, ...rules));
  return [
    ...element('farm', {}, readyXml(ready)),
    ...element('vip', {}, element('interface_list', {}, ...interfaces), balancing),
  ];
}

export function moduleXml(design: Design): string {
  const { app, ready } = design;
  const monitor = (name: string, more: Readonly<Record<string, string>>): Lines =>
    element('unit', { ident: moduleName(name, []).replaceAll('.', '-'), name, ...more });
  const monitors = [
    ...app.onDemand.map((name) => monitor(name, { when: 'prim', action: 'noaction' })),
    ...app.everywhere.map((name) => monitor(name, { when: 'both', action: 'noaction' })),
  ];
  const vars = {
    SERVICES: app.units.join(' '),
    ...(ready !== null && 'port' in ready && { PORT: ready.port }),
  };
  const service = element(
    'service',
    { mode: app.mode, boot: 'auto' },
    app.mode === 'mirror' ? mirrorXml(design) : farmXml(design),
    unlessEmpty(element('check', {}, ...monitors)),
    unlessEmpty(
      element('inspect', {}, paths('compare', app.compared), paths('ignore', app.ignored)),
    ),
    element(
      'user',
      {},
      ...Object.entries(vars).map(([name, value]) => element('var', { name, value })),
    ),
  );
  return userconfigFile(
    'Written by `holdfast protect`. To change it, edit this file and run `holdfast config`.',
    service,
  );
}

function scriptsOf({ app, ready }: Design): Readonly<Record<string, Lines>> {
  const hook = (name: keyof Hooks): Lines =>
    app.presets.flatMap(({ hooks }) => hooks?.[name] ?? []);
  const each = (name: keyof Hooks, otherwise: string): Lines =>
    hook(name).map((command) => `( ${command} ) || ${otherwise}`);
  return {
    before_start: each('beforeStart', 'exit'),
    after_start: each('afterStart', 'exit'),
    after_stop: each('afterStop', 'true'),
    start_second: each('onStandby', 'true'),
    inspect: inspectionScript(app),
    ready: ready !== null && 'exec' in ready ? [ready.exec] : [],
  };
}

export async function moduleArchive(design: Design): Promise<Uint8Array> {
  const generic = (await folderEntries(templateFolder(design.app.mode))).map((entry) =>
    entry.name === 'conf/userconfig.xml'
      ? { ...entry, data: Buffer.from(moduleXml(design)) }
      : entry,
  );
  const scripts = Object.entries(scriptsOf(design))
    .filter(([, lines]) => lines.length > 0)
    .map(([name, lines]) => ({
      name: `bin/${name}`,
      directory: false,
      mode: 0o755,
      data: Buffer.from(`#!/bin/sh\n${lines.join('\n')}\n`),
    }));
  return writeZip([...generic, ...scripts]);
}

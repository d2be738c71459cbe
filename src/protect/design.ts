/** Writes the module for an application: the generic mirror or farm, with its own userconfig.xml. */
import { needsRightSource } from '../agent/path/datagrams.ts';
import { protectComments, userconfig } from '../agent/templates/history.ts';
import { isProxied, withArrival } from '../config/arrival-option.ts';
import { formatSize } from '../config/values.ts';
import { element, type Lines, unlessEmpty, userconfigFile } from '../config/xml-writer.ts';
import type { ServicePort } from '../core/checks/services.ts';
import { presetFiles, templateWith } from '../presets/module-files.ts';
import {
  commandFile,
  commandGateXml,
  commandScript,
  gateXml,
  guestGateXml,
  linkMonitorXml,
  monitorsXml,
  plainGateXml,
  type Ready,
  unitMonitorXml,
} from './checks-xml.ts';
import type { Checks } from './checks.ts';
import { unique } from './commands.ts';
import type { Application } from './discover.ts';
import { guestLimits, guestVariables } from './guest-plan.ts';
import { nameVariables } from './host-name.ts';
import { isWildcard } from './ports.ts';

export type { Ready };

export interface Design {
  readonly app: Application;
  readonly vips: readonly string[];
  /** The value of `--arrival`. */
  readonly arrival?: string | undefined;
  /** For a farm: the device of each virtual IP, or an empty text for the default. */
  readonly devices: readonly string[];
  /** Those of `devices` whose switch does not flood. */
  readonly directed?: readonly string[];
  readonly servers: readonly string[];
  /** The networks that all servers are in. The first one carries the replication. */
  readonly lans: readonly string[];
  readonly timing: string;
  /** The gate, unless `checks` has one. */
  readonly ready: Ready | null;
  /** With `isPartial`, a later update chooses them again. */
  readonly checks?: Checks & { readonly isPartial: boolean };
  /** The command of `--check`, which replaces any other gate. */
  readonly command?: string | undefined;
  /** The ports for clients. */
  readonly served: readonly ServicePort[];
  /** Whether every server can send UDP replies from the virtual IP. */
  readonly rewritesReplies?: boolean;
}

/** Returns the UDP ports whose clients may get a reply from the server's own address, and ignore it. */
export const wildcardUdpPorts = (design: Design): ServicePort[] =>
  (isProxied(design.arrival) ? [] : design.served).filter(
    ({ protocol, port, addrs }) =>
      protocol === 'udp' && addrs.some(isWildcard) && needsRightSource(port),
  );

const tftpPort = 69;

/** Returns those whose replies can be rewritten. TFTP replies from other ports. */
export const rewritablePorts = (design: Design): ServicePort[] =>
  wildcardUdpPorts(design).filter(({ port }) => design.app.mode === 'mirror' && port !== tftpPort);

const paths = (name: string, all: Lines): Lines => all.flatMap((path) => element(name, { path }));

function readyXml({ app, ready, checks, command }: Design): Lines {
  if (app.guest !== undefined) return guestGateXml();
  if (command !== undefined) return commandGateXml(ready, app.mode === 'farm');
  return checks?.gate ? gateXml(checks.gate, app.mode === 'farm') : plainGateXml(ready);
}

function mirrorXml(design: Design): Lines {
  const { app, vips, servers, lans, timing } = design;
  const heartbeats = lans.map((name, at) =>
    element('heartbeat', at === 0 ? { name, ident: 'flow' } : { name }),
  );
  const skipped = paths(
    'notreplicated',
    unique(app.presets.flatMap((one) => one.notReplicated ?? [])),
  );
  const dirs = app.directories.map(({ path: dir, volume }) =>
    volume === undefined
      ? element('replicated', { dir }, skipped)
      : element('volume', { dir, size: formatSize(volume.bytes), store: volume.store }),
  );
  const exported = app.presets.some((one) => one.exported) && { export: 'on' };
  const interfaces = vips.map((addr) =>
    element(
      'interface',
      {},
      element('real_interface', {}, element('virtual_addr', { addr, where: 'one_side_alias' })),
    ),
  );
  return [
    ...element('heart', { servers: servers.join(' '), timing }, ...heartbeats, readyXml(design)),
    ...unlessEmpty(element('rfs', { async: 'none', ack: app.ack, ...exported }, ...dirs)),
    ...(app.guest ? [] : element('vip', {}, element('interface_list', {}, ...interfaces))),
  ];
}

/** An application without a preset may open further ports. Older servers refuse the setting. */
export const hasDynamicPorts = ({ app, checks }: Design): boolean =>
  app.mode === 'farm' && app.hasUnknown && checks?.isPartial === false;

/** Older servers refuse this setting too. */
export const needsProof = ({ app, checks }: Design): boolean =>
  app.mode === 'mirror' && checks?.isPartial === false;

/** Nor do they know this one. */
export const isObserved = ({ app, checks }: Design): boolean =>
  app.units.length > 0 && app.guest === undefined && checks?.isPartial === false;

function farmXml(design: Design): Lines {
  const { vips, devices, served } = design;
  const interfaces = unique(devices).map((name) => {
    const type = design.directed?.includes(name) ? 'vmac_directed' : 'vmac_invisible';
    const addrs = vips
      .filter((_, at) => devices[at] === name)
      .map((addr) => element('virtual_addr', { addr, where: 'alias' }));
    return element(
      'interface',
      name === '' ? {} : { name },
      element('virtual_interface', { type }, ...addrs),
    );
  });
  const rules = served.map(({ port, protocol }) =>
    element('rule', { port, proto: protocol, filter: 'on_addr' }),
  );
  const balancing = element('loadbalancing_list', {}, element('group', { name: 'app' }, ...rules));
  return [
    ...element('farm', hasDynamicPorts(design) ? { dynamic_ports: 'on' } : {}, readyXml(design)),
    ...element('vip', {}, element('interface_list', {}, ...interfaces), balancing),
  ];
}

export function moduleXml(design: Design): string {
  const { app, ready, checks } = design;
  const monitors = [
    monitorsXml(checks?.monitors ?? []),
    ...app.onDemand.map((name) => unitMonitorXml(name, 'prim')),
    ...app.everywhere.map((name) => unitMonitorXml(name, 'both')),
    ...(app.guest?.uplinks ?? []).map(linkMonitorXml),
  ];
  // The command of `--check` is usually one of the application's own tools.
  const hostName = design.command === undefined ? null : app.attachments?.scope?.hostName;
  const udp = design.served.every(({ protocol }) => protocol === 'udp') && design.served[0];
  const replyPorts = design.rewritesReplies ? rewritablePorts(design).map(({ port }) => port) : [];
  const vars = {
    ...(hostName && nameVariables(hostName)),
    SERVICES: app.units.join(' '),
    ...(app.guest && guestVariables(app.guest)),
    ...(ready !== null && 'port' in ready && { PORT: ready.port }),
    ...(udp && { UDP_PORT: udp.port }),
    ...(replyPorts.length > 0 && { UDP_REPLY_PORTS: replyPorts.join(' ') }),
  };
  const inspect = (settings: Readonly<Record<string, string>>): Lines =>
    element('inspect', settings, paths('compare', app.compared), paths('ignore', app.ignored));
  const service = element(
    'service',
    { mode: app.mode, boot: 'auto' },
    app.mode === 'mirror' ? mirrorXml(design) : farmXml(design),
    needsProof(design) ? element('drill', { proof: 'on', every: '7d' }) : [],
    unlessEmpty(element('check', {}, ...monitors)),
    isObserved(design)
      ? inspect({ observe: 'on', ...(needsProof(design) && { follow: 'on' }) })
      : unlessEmpty(inspect({})),
    element(
      'user',
      app.guest ? guestLimits(app.guest) : {},
      ...Object.entries(vars).map(([name, value]) => element('var', { name, value })),
    ),
  );
  const { withRequests, withoutRequests } = protectComments;
  const comment = checks?.isPartial === false ? withRequests : withoutRequests;
  return withArrival(userconfigFile(comment, service), design.arrival);
}

export async function moduleArchive(design: Design): Promise<Uint8Array> {
  const { app, ready, checks, command } = design;
  const hasCommand = ready !== null && 'exec' in ready && !checks?.gate && !command;
  return templateWith(app.mode, {
    [userconfig]: moduleXml(design),
    ...(await presetFiles(app.presets, true)),
    ...(command !== undefined && { [`bin/${commandFile}`]: commandScript(command) }),
    ...(hasCommand && { 'bin/ready': `#!/bin/sh\n${ready.exec}\n` }),
  });
}

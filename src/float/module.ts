/** Writes the files of a module with floating addresses. */
import { withArrival } from '../config/arrival-option.ts';
import type { TrackConfig } from '../config/float-model.ts';
import { formatDuration, parseAddress, parseNetmask } from '../config/values.ts';
import { element, userconfigFile } from '../config/xml-writer.ts';

export interface FloatAddress {
  readonly addr: string;
  readonly prefix: number | undefined;
  /** By default, each server uses its device in the network of the address. */
  readonly device: string | undefined;
}

/** What is left out has the default of `<track>`. */
export type Track = Pick<TrackConfig, 'name' | 'kind' | 'target'> & {
  readonly [Key in keyof TrackConfig]?: TrackConfig[Key] | undefined;
};

export interface Float {
  readonly addresses: readonly FloatAddress[];
  /** The value of `--arrival`. */
  readonly arrival?: string | undefined;
  readonly priorities: readonly (readonly [server: string, priority: number])[];
  /** The delay of preemption, or null if there is no preemption. */
  readonly preemptMs: number | null;
  readonly tracks: readonly Track[];
  /** Lines of shell, which find the new state in `$1`. */
  readonly notify: readonly string[];
  readonly routes?: readonly { readonly to: string; readonly host?: string }[];
  readonly scriptSecurity?: boolean;
}

export const userconfig = 'conf/userconfig.xml';
/** The text of each file, by its path in the module. */
export type ModuleFiles = Readonly<Record<string, string> & Record<typeof userconfig, string>>;

export const partitionNote =
  'A floating address uses no arbiter: if the servers cannot reach each other at all, there are two holders, one on each side.';

/** Reads `ADDRESS[/PREFIX]`. Returns null for anything else. */
export function floatAddress(text: string, device: string | undefined): FloatAddress | null {
  const [addr = '', mask, ...rest] = text.split('/');
  const address = parseAddress(addr);
  if (address === null || rest.length > 0) return null;
  const prefix = mask === undefined ? undefined : parseNetmask(mask, address.family);
  return prefix === null ? null : { addr: address.text, prefix, device };
}

/** Makes the name of a module or a track from any text, and adds it to `taken`. */
export function freeName(text: string, taken: Set<string>): string {
  const stem = text.replace(/[^\w.-]+/g, '-').replace(/^[_.-]+/, '') || 'float';
  let name = stem.slice(0, 32);
  for (let number = taken.size + 1; taken.has(name); number++)
    name = `${stem.slice(0, 26)}-${number}`;
  taken.add(name);
  return name;
}

/** `origin` becomes the first comment. */
export function floatFiles(float: Float, origin: string): ModuleFiles {
  const units = float.tracks.filter(({ kind }) => kind === 'unit').map(({ target }) => target);
  const commands = float.tracks.filter(({ kind }) => kind === 'exec').map(({ target }) => target);
  const programs = [...commands, ...float.notify].flatMap(
    (line) => /^[\w./+-]+(?= |$)/.exec(line) ?? [],
  );
  const variables = Object.entries({ TRACKED_UNITS: units, PROGRAMS: [...new Set(programs)] })
    .filter(([, words]) => words.length > 0)
    .flatMap(([name, words]) => element('var', { name, value: words.join(' ') }));
  const service = element('service', { mode: 'farm', boot: 'auto' }, [
    ...floatElement(float),
    ...element('vip', {}, element('interface_list', {}, interfaces(float.addresses))),
    ...element('user', {}, variables),
  ]);
  const script = [
    '#!/bin/sh',
    '# Runs with the argument MASTER, BACKUP, FAULT or STOP.',
    ...float.notify,
    '',
  ];
  return {
    [userconfig]: withArrival(userconfigFile(origin, service), float.arrival),
    ...(float.notify.length === 0 ? {} : { 'bin/notify': script.join('\n') }),
  };
}

const time = (ms: number | undefined) => (ms === undefined ? undefined : formatDuration(ms));

function floatElement(float: Float): readonly string[] {
  const { preemptMs, priorities, tracks, notify, routes = [] } = float;
  const names = new Set<string>();
  const settings = {
    preempt: preemptMs === null ? 'off' : 'on',
    preempt_delay: time(preemptMs || undefined),
    notify: notify.length === 0 ? undefined : 'notify',
    script_security: float.scriptSecurity ? 'on' : undefined,
  };
  return element('float', settings, [
    ...priorities.flatMap(([name, priority]) => element('host', { name, priority })),
    ...routes.flatMap((route) => element('route', route)),
    ...tracks.flatMap(({ name, kind, target, intervalMs, timeoutMs, ...rest }) =>
      element('track', {
        name: freeName(name, names),
        [kind]: target,
        interval: time(intervalMs),
        timeout: time(timeoutMs),
        ...rest,
      }),
    ),
  ]);
}

/** Addresses without a device may be in different networks, so each gets its own `<interface>`. */
function interfaces(addresses: readonly FloatAddress[]): readonly string[] {
  const keyOf = ({ device, addr }: FloatAddress): string => device ?? addr;
  return [...new Set(addresses.map(keyOf))].flatMap((key) => {
    const own = addresses.filter((one) => keyOf(one) === key);
    const lines = own.flatMap(({ addr, prefix }) =>
      element('virtual_addr', { addr, netmask: prefix }),
    );
    return element('interface', { name: own[0]?.device }, element('real_interface', {}, lines));
  });
}

/** The module that `holdfast watch` makes for a service: its name, its checks and its userconfig.xml. */
import type { GreetingProtocol } from '../../config/model.ts';
import { type Attributes, element, type Lines, userconfigFile } from '../../config/xml-writer.ts';

/** How a port of a service is checked. `addr` is null if it answers at 127.0.0.1. */
export type PortCheck = { readonly port: number; readonly addr: string | null } & (
  | { readonly kind: 'tcp' }
  | { readonly kind: 'greeting'; readonly protocol: GreetingProtocol }
  | {
      readonly kind: 'http';
      readonly path: string;
      readonly tls: boolean;
      /** Status codes that count as success, or null for the default. */
      readonly status: string | null;
      /** The name of the site, if it is not the address. */
      readonly host?: string;
    }
);

/** The script `ready` of a preset. */
export interface ScriptCheck {
  readonly kind: 'script';
  readonly preset: string;
}

export type HealthCheck = PortCheck | ScriptCheck;

/** Returns its path in the bin/ of a module. */
export const scriptOf = ({ preset }: ScriptCheck): string => `presets/${preset}/ready`;

const nameMax = 32;

/** Returns a valid and free name for the module of a unit: `postgresql-15-main` for `postgresql@15-main.service`. */
export function moduleName(unit: string, taken: readonly string[]): string {
  const plain = unit
    .replace(/\.service$/, '')
    .replace(/\\x[0-9a-f]{2}|[^A-Za-z0-9_.-]+/g, '-')
    .replace(/^[^A-Za-z0-9]+/, '');
  const base = plain.slice(0, nameMax).replace(/[^A-Za-z0-9]+$/, '') || 'service';
  for (let number = 2, name = base; ; number++) {
    if (!taken.includes(name)) return name;
    const end = `-${number}`;
    name = `${base.slice(0, nameMax - end.length)}${end}`;
  }
}

/** Describes a check: `port 80 (http)`. */
export function checkText(check: HealthCheck): string {
  if (check.kind === 'script') return `the script ${scriptOf(check)}`;
  const how =
    check.kind === 'greeting'
      ? check.protocol
      : check.kind === 'http'
        ? `${check.tls ? 'https' : 'http'}${check.path === '/' ? '' : ` ${check.path}`}`
        : 'tcp';
  return `port ${check.port} (${how})`;
}

/** Returns the userconfig.xml of a light module that watches a unit and its ports. */
export function moduleXml(unit: string, checks: readonly HealthCheck[], port?: number): string {
  const name = unit.replace(/\.service$/, '');
  const comment = `
  Written by \`holdfast watch ${name}\`. To change it, edit this file and run \`holdfast config\`.
  docs/reference/monitors.md lists the checks.`;
  const monitor = element('unit', { ident: moduleName(unit, []), name: unit, action: 'restart' });
  const service = element(
    'service',
    { mode: 'light', boot: 'auto' },
    element('check', {}, monitor, ...checks.map((one) => checkXml(one))),
    element(
      'user',
      { nicestoptimeout: '300s', forcestoptimeout: '300s', logging: 'userlog', userlogsize: 2048 },
      element('var', { name: 'SERVICES', value: unit }),
      port === undefined ? [] : element('var', { name: 'PORT', value: port }),
    ),
  );
  return userconfigFile(comment, service);
}

/** Returns the attributes that a monitor and a health gate have in common. */
export function requestAttributes(check: PortCheck): Attributes {
  const { addr, port } = check;
  if (check.kind === 'tcp') return { addr, port };
  if (check.kind === 'greeting') return { protocol: check.protocol, addr, port };
  const { tls, host, path, status } = check;
  return { addr, port, tls: tls ? 'on' : null, host, path: path === '/' ? null : path, status };
}

export function checkXml(check: HealthCheck, more: Attributes = {}): Lines {
  if (check.kind === 'script') {
    const ident = check.preset.replaceAll('.', '-');
    const timing = { interval: '10s', timeout: '10s' };
    return element('script', { ident, exec: scriptOf(check), ...timing, ...more });
  }
  const ident = `port${check.port}`;
  const request = requestAttributes(check);
  if (check.kind !== 'tcp') return element(check.kind, { ident, ...request, ...more });
  // A single lost attempt does not mean anything.
  const lines = element('tcp', { ident, failures: 2, ...more }, element('to', request));
  // Installed modules have it on one line, and another layout would count as an update.
  return [lines.map((line) => line.trim()).join('')];
}

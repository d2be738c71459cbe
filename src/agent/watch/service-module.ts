/** The module that `holdfast watch` makes for a service: its name, its checks and its userconfig.xml. */
import type { GreetingProtocol } from '../../config/model.ts';
import { element, type Lines, userconfigFile } from '../../config/xml-writer.ts';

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
    }
);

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
export function checkText(check: PortCheck): string {
  const how =
    check.kind === 'greeting'
      ? check.protocol
      : check.kind === 'http'
        ? `${check.tls ? 'https' : 'http'}${check.path === '/' ? '' : ` ${check.path}`}`
        : 'tcp';
  return `port ${check.port} (${how})`;
}

/** Returns the userconfig.xml of a light module that watches a unit and its ports. */
export function moduleXml(unit: string, checks: readonly PortCheck[]): string {
  const name = unit.replace(/\.service$/, '');
  const comment = `Written by \`holdfast watch ${name}\`. To change it, edit this file and run \`holdfast config\`.
     docs/reference/monitors.md lists the checks.`;
  const monitor = element('unit', { ident: moduleName(unit, []), name: unit, action: 'restart' });
  const service = element(
    'service',
    { mode: 'light', boot: 'auto' },
    element('check', {}, monitor, ...checks.map(checkXml)),
    element(
      'user',
      { nicestoptimeout: '300s', forcestoptimeout: '300s', logging: 'userlog', userlogsize: 2048 },
      element('var', { name: 'SERVICES', value: unit }),
    ),
  );
  return userconfigFile(comment, service);
}

function checkXml(check: PortCheck): Lines {
  const { addr, port } = check;
  const ident = `port${port}`;
  switch (check.kind) {
    case 'tcp':
      // A single lost attempt does not mean anything.
      return element('tcp', { ident, failures: 2 }, element('to', { addr, port }));
    case 'greeting':
      return element('greeting', { ident, protocol: check.protocol, addr, port });
    case 'http':
      return element('http', {
        ident,
        addr,
        port,
        tls: check.tls ? 'on' : null,
        path: check.path === '/' ? null : check.path,
        status: check.status,
      });
  }
}

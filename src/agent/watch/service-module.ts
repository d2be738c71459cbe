/** The module that `holdfast watch` makes for a service: its name, its checks and its userconfig.xml. */
import { escapeXml } from '../../config/text.ts';
import type { GreetingProtocol } from '../../config/model.ts';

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
  const lines = [
    element('unit', { ident: moduleName(unit, []), name: unit, action: 'restart' }),
    ...checks.map(checkXml),
  ];
  return `<?xml version="1.0" encoding="UTF-8"?>
<!--
  Written by \`holdfast watch ${name.replaceAll('--', '- -')}\`. To change it, edit this file and run \`holdfast config\`.
  docs/reference/monitors.md lists the checks.
-->
<safe>
  <service mode="light" boot="auto">
    <check>
${lines.map((line) => `      ${line}\n`).join('')}    </check>
    <user nicestoptimeout="300s" forcestoptimeout="300s" logging="userlog" userlogsize="2048">
      ${element('var', { name: 'SERVICES', value: unit })}
    </user>
  </service>
</safe>
`;
}

function checkXml(check: PortCheck): string {
  const ident = `port${check.port}`;
  const addr = check.addr === null ? {} : { addr: check.addr };
  const port = String(check.port);
  switch (check.kind) {
    case 'tcp':
      // A single lost attempt does not mean anything.
      return `<tcp ident="${ident}" failures="2">${element('to', { ...addr, port })}</tcp>`;
    case 'greeting':
      return element('greeting', { ident, protocol: check.protocol, ...addr, port });
    case 'http':
      return element('http', {
        ident,
        ...addr,
        port,
        ...(check.tls ? { tls: 'on' } : {}),
        ...(check.path === '/' ? {} : { path: check.path }),
        ...(check.status === null ? {} : { status: check.status }),
      });
  }
}

function element(name: string, attributes: Readonly<Record<string, string>>): string {
  const all = Object.entries(attributes).map(([key, value]) => ` ${key}="${escapeXml(value)}"`);
  return `<${name}${all.join('')}/>`;
}

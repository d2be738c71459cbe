/** Writes the health gate and the monitors of a module of `protect`. */
import {
  checkXml,
  type HealthCheck,
  moduleName,
  requestAttributes,
  scriptOf,
} from '../agent/templates/service-module.ts';
import { element, type Lines } from '../config/xml-writer.ts';
import { guestPreset } from '../guest/names.ts';

/** The gate of an application that answers no known request: a connection, or a command. */
export type Ready = { readonly port: number; readonly addr: string } | { readonly exec: string };

export function plainGateXml(ready: Ready | null): Lines {
  if (ready === null) return [];
  const how =
    'exec' in ready ? { kind: 'script', path: 'ready', timeout: '5s' } : { kind: 'tcp', ...ready };
  return element('ready', { ...how, failures: 3, action: 'restart' });
}

export function gateXml(gate: HealthCheck, isFarm: boolean): Lines {
  const how = gate.kind === 'script' ? { path: scriptOf(gate) } : requestAttributes(gate);
  return element('ready', { kind: gate.kind, ...how, ...gateRules(isFarm, gate.kind === 'http') });
}

/** The script asks up to four questions of 5 s each. */
export const guestGateXml = (): Lines =>
  element('ready', {
    kind: 'script',
    path: scriptOf({ kind: 'script', preset: guestPreset }),
    ...gateRules(false, false),
    timeout: '30s',
  });

/** The script in bin/ that contains the command of `--check`. */
export const commandFile = 'check';
export const commandScript = (command: string): string => `#!/bin/sh\ncd /\n${command}\n`;

/** A farm also gets the port, so that a member on which it is closed does not fail open. */
export function commandGateXml(ready: Ready | null, isFarm: boolean): Lines {
  const place = isFarm && ready !== null && 'port' in ready && ready;
  return element('ready', {
    kind: 'script',
    path: commandFile,
    ...place,
    ...gateRules(isFarm, true),
  });
}

function gateRules(isFarm: boolean, mayFailOpen: boolean) {
  return {
    // The clients of a farm only move to another server, while those of a mirror suffer a restart.
    interval: isFarm ? '2s' : '5s',
    timeout: '5s',
    failures: isFarm ? 2 : 3,
    fail_open: isFarm && mayFailOpen ? 'on' : null,
    action: 'restart',
  };
}

export const monitorsXml = (monitors: readonly HealthCheck[]): Lines =>
  monitors.flatMap((one) => checkXml(one, { when: 'prim' }));

/** Returns a monitor that only reports the state of a unit. */
export function unitMonitorXml(name: string, when: 'prim' | 'both'): Lines {
  const ident = moduleName(name, []).replaceAll('.', '-');
  return element('unit', { ident, name, when, action: 'noaction' });
}

/** Returns a monitor that moves the module to a server on which this device has a link. */
export const linkMonitorXml = (name: string): Lines =>
  element('intf', { ident: moduleName(name, []).replaceAll('.', '-'), name, action: 'swap' });

/** Decides which channels get a message, and which alerts a silence covers. */
import { alertId, isAlert } from '../messages/alert-ids.ts';
import type { AlertsConfig, ChannelConfig } from '../config/alerts-model.ts';
import { codeOf } from './catalogue.ts';
import type { Fact } from './forms.ts';
import { kinds } from '../messages/alert-kinds.ts';
import type { Severity } from './message.ts';

export const severities: readonly Severity[] = ['info', 'warning', 'critical'];

export const failingAlert = (channel: string): string => alertId('channelFailing', { channel });

/** People get one message for an incident. The other channels lead to programs, which get its alerts one by one. */
export const isForPeople = (channel: ChannelConfig): boolean =>
  channel.kind === 'mail' ||
  (channel.kind === 'webhook' && ['slack', 'teams', 'pagerduty'].includes(channel.format));

/** Returns the channels that want at least one of these facts. */
export function channelsFor({ channels, routes }: AlertsConfig, facts: readonly Fact[]): string[] {
  const wants = (name: string, { id, severity, module }: Fact): boolean => {
    if (id === failingAlert(name)) return false;
    // Whoever can still be reached must hear that another channel has failed.
    if (routes.length === 0 || isAlert(id, 'test', 'channelFailing', 'channelLost')) return true;
    return routes.some(
      (route) =>
        route.to.includes(name) &&
        severities.indexOf(severity) >= severities.indexOf(route.severity) &&
        (route.module === null || route.module === module),
    );
  };
  return channels.map(({ name }) => name).filter((name) => facts.some((one) => wants(name, one)));
}

/** A pattern fits the key of an alert, the key without its server, or its code. `*` stands for any text. */
export function fits(pattern: string, { key, code }: Pick<Fact, 'key' | 'code'>): boolean {
  const pieces = pattern.toLowerCase().split('*');
  const names = [key, key.slice(key.indexOf('/') + 1), code];
  return names.some((name) => consistsOf(name.toLowerCase(), pieces));
}

/** Returns false if a pattern can fit no alert of these servers and modules. Names that are not known here fit anything. */
export function canFit(
  pattern: string,
  nodes: readonly string[],
  modules: readonly string[],
): boolean {
  const [, server = '*', id = ''] = /^(?:([^/]*)\/)?(.*)$/s.exec(pattern.toLowerCase()) ?? [];
  const isServer = (name: string): boolean => consistsOf(name.toLowerCase(), server.split('*'));
  if (![...nodes, 'cluster'].some(isServer)) return false;
  const [start = ''] = id.split('*');
  return kinds.some((kind) => {
    const form = kind.shared?.replace(/^[^/]*\//, '') ?? kind.id;
    const forms = form.includes('{module}')
      ? modules.map((name) => form.replace('{module}', name))
      : [form];
    return [codeOf(kind), ...nodes.map((node) => `${node}/`), ...forms].some((one) => {
      const [known = '', ...open] = one.toLowerCase().split('{');
      if (open.length > 0 && start.startsWith(known)) return true;
      return id.includes('*') ? known.startsWith(start) : known === id;
    });
  });
}

function consistsOf(text: string, [first = '', ...others]: readonly string[]): boolean {
  const last = others.pop();
  if (last === undefined) return text === first;
  if (!text.startsWith(first)) return false;
  let at = first.length;
  for (const piece of others) {
    const found = text.indexOf(piece, at);
    if (found < 0) return false;
    at = found + piece.length;
  }
  return text.slice(at).endsWith(last);
}

/** Describes `<alerts>` as `renderClusterXml` writes it. */
import type { AlertsConfig, ChannelConfig } from './alerts-model.ts';
import { formatDuration } from './values.ts';

/** An attribute whose value is undefined is left out. */
type Attributes = readonly (readonly [string, string | number | undefined])[];
type Child = readonly [name: string, attributes: Attributes];

const timespan = (ms: number): string => (ms === 0 ? '0' : formatDuration(ms));

export function alertsAttributes(alerts: AlertsConfig): Attributes {
  return Object.entries({
    cluster: alerts.cluster ?? undefined,
    holddown: timespan(alerts.holdDownMs),
    calm: timespan(alerts.calmMs),
    repeat: timespan(alerts.repeatMs),
    flapcount: alerts.flapCount,
  });
}

export function alertsChildren({ routes, channels, beat }: AlertsConfig): readonly Child[] {
  const children: Child[] = [];
  for (const { severity, module, to } of routes) {
    const attributes = { severity, module: module ?? undefined, to: to.join(' ') };
    children.push(['route', Object.entries(attributes)]);
  }
  for (const channel of channels) {
    const { kind, name, secret } = channel;
    const attributes = { name, ...settingsOf(channel), secret: secret ?? undefined };
    children.push([kind, Object.entries(attributes)]);
  }
  if (beat !== null) {
    const attributes = { secret: beat.secret, interval: timespan(beat.intervalMs) };
    children.push(['beat', Object.entries(attributes)]);
  }
  return children;
}

function settingsOf(channel: ChannelConfig): Record<string, string | number | undefined> {
  switch (channel.kind) {
    case 'mail': {
      const { host, port, tls, ca, from, to, user } = channel;
      return {
        host,
        port,
        tls: tls === 'starttls' ? undefined : tls,
        ca: ca ?? undefined,
        from,
        to: to.join(' '),
        user: user ?? undefined,
      };
    }
    case 'snmp': {
      const { host, port, type, user } = channel;
      const version = user === null ? '2c' : '3';
      return { host, port, version, type, user: user?.name, auth: user?.auth };
    }
    case 'webhook': {
      const { format, isWrapped, ca } = channel;
      return { format, wrap: isWrapped ? undefined : 'off', ca: ca ?? undefined };
    }
    case 'exec':
      return { path: channel.path };
    case 'journald':
      return {};
  }
}

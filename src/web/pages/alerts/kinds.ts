/** The forms for the kinds of channels. Each field is an attribute in cluster.xml, and an empty one has its default. */
import type { ChannelSetting } from '../../../contract/alert-delivery.ts';

type Values = ChannelSetting['values'];

export interface Field {
  readonly label: string;
  readonly help?: string;
  readonly isRequired?: boolean;
  /** The words for each value, beginning with the default. */
  readonly choices?: Values;
  /** If this returns false, the field is hidden and its attribute is left out. */
  readonly applies?: (values: Values) => boolean;
}

interface Kind {
  readonly title: string;
  readonly fields: Readonly<Record<string, Field>>;
  /** Returns the field for the secret, or null if the channel needs none. */
  readonly secret?: (values: Values) => Field | null;
}

const word = (values: Values, name: string): string => (values[name] ?? '').trim().toLowerCase();
const hasUser = (values: Values): boolean => word(values, 'user') !== '';

const ca: Field = {
  label: 'Certificate authority',
  help: 'The path of a PEM file on every server, if the receiver has a private certificate.',
  applies: (values) => word(values, 'tls') !== 'off',
};

export const kinds: Readonly<Record<ChannelSetting['kind'], Kind>> = {
  mail: {
    title: 'Mail',
    fields: {
      to: { label: 'Recipients', isRequired: true, help: 'Separate their addresses with commas.' },
      from: { label: 'Sender', isRequired: true, help: 'An address such as holdfast@example.org.' },
      host: { label: 'Mail server', isRequired: true },
      port: { label: 'Port', help: 'The default is 587, 465 or 25, depending on the encryption.' },
      tls: {
        label: 'Encryption',
        choices: {
          on: 'STARTTLS',
          implicit: 'TLS from the start',
          off: 'None, not even for the password',
        },
      },
      ca,
      user: { label: 'User', help: 'Leave it empty if the server needs no login.' },
    },
    secret: (values) => (hasUser(values) ? { label: 'Password' } : null),
  },
  webhook: {
    title: 'Webhook',
    fields: {
      format: {
        label: 'Format',
        choices: {
          json: 'JSON',
          slack: 'Slack',
          teams: 'Microsoft Teams',
          pagerduty: 'PagerDuty',
          alertmanager: 'Alertmanager',
        },
      },
      wrap: {
        label: 'Card',
        choices: { on: 'Attached to a message', off: 'On its own' },
        applies: (values) => word(values, 'format') === 'teams',
      },
      ca,
    },
    secret: (values) => ({ label: word(values, 'format') === 'pagerduty' ? 'Routing key' : 'URL' }),
  },
  snmp: {
    title: 'SNMP',
    fields: {
      host: { label: 'Receiver', isRequired: true },
      port: { label: 'Port', help: 'The default is 162.' },
      user: { label: 'User', help: 'With a user, version 3 is used, and otherwise version 2c.' },
      auth: {
        label: 'Authentication',
        choices: { sha256: 'SHA-256', sha512: 'SHA-512', sha1: 'SHA-1' },
        applies: hasUser,
      },
      type: {
        label: 'Type',
        choices: { inform: 'Inform, which is confirmed', trap: 'Trap, which may get lost' },
        applies: (values) => !hasUser(values),
      },
    },
    secret: (values) => ({ label: hasUser(values) ? 'Passphrase' : 'Community' }),
  },
  exec: {
    title: 'Program',
    fields: {
      path: {
        label: 'Path',
        isRequired: true,
        help: 'The program must be there on every server, and runs without root.',
      },
    },
  },
  journald: { title: 'System journal', fields: {} },
};

/** What a channel gets, by the least severity. */
export const severities = {
  info: 'All messages',
  warning: 'Warnings and critical alerts',
  critical: 'Critical alerts',
} as const;

/** Defines the notifications of SNMP once, for both the channel and packaging/HOLDFAST-MIB.txt. */
import type { Message } from '../message.ts';
import { cut, dedupKeyOf, headlineOf, isoTime, oneLine } from './words.ts';

/**
 * The place of the MIB below `enterprises`. It is provisional: this is the range that Net-SNMP leaves for experiments,
 * and it is to be replaced by a number from IANA.
 */
const enterprise: readonly number[] = [8072, 9999, 9999];
const rootOid = ['1.3.6.1.4.1', ...enterprise].join('.');

/** The values of ItuPerceivedSeverity in RFC 3877. */
const severities = { cleared: 1, indeterminate: 2, critical: 3, major: 4, minor: 5, warning: 6 };

interface MibObject {
  readonly name: string;
  readonly description: string;
  /** The longest text, or null for the severity. */
  readonly bytesMax: number | null;
  readonly of: (message: Message) => string | number;
}

/** Receivers rely on the order, which is also the numbering. Add objects only at the end. */
const objects: readonly MibObject[] = [
  {
    name: 'holdfastKey',
    description:
      'Names the alert among those of all clusters. Its begin and its end have the same key.',
    bytesMax: 255,
    of: dedupKeyOf,
  },
  {
    name: 'holdfastCode',
    description: 'The code under which the documentation describes the alert.',
    bytesMax: 32,
    of: ({ code }) => code,
  },
  {
    name: 'holdfastSeverity',
    description:
      'The severity, numbered as in RFC 3877. An end is cleared, and mere information is indeterminate.',
    bytesMax: null,
    of: ({ kind, severity }) => {
      if (kind === 'end') return severities.cleared;
      return severities[severity === 'info' ? 'indeterminate' : severity];
    },
  },
  {
    name: 'holdfastCluster',
    description: 'The name of the cluster.',
    bytesMax: 128,
    of: ({ cluster }) => cluster,
  },
  {
    name: 'holdfastNode',
    description: 'The server that reports the alert.',
    bytesMax: 64,
    of: ({ node }) => node,
  },
  {
    name: 'holdfastModule',
    description: 'The module that the alert concerns. It is empty if there is none.',
    bytesMax: 64,
    of: ({ module }) => module ?? '',
  },
  {
    name: 'holdfastText',
    description: 'What has happened, for people to read.',
    bytesMax: 512,
    of: (message) => [headlineOf(message), ...message.story].join(' | '),
  },
  {
    name: 'holdfastHint',
    description: 'What to do next.',
    bytesMax: 255,
    of: ({ hint }) => hint,
  },
  {
    name: 'holdfastTime',
    description:
      'When it happened, in the format of RFC 3339. The notification may be sent much later.',
    bytesMax: 32,
    of: ({ wallMs }) => isoTime(wallMs),
  },
  {
    name: 'holdfastLink',
    description: 'The URL of the alerts in the console. It is empty if the URL is not known.',
    bytesMax: 255,
    of: ({ link }) => link ?? '',
  },
];

/** The descriptions of the notifications, in the order of their numbers. */
const notifications = {
  holdfastBegins: 'An alert has begun, still lasts, or keeps beginning and ending.',
  holdfastEnds: 'The alert with this key has ended.',
  holdfastNotice: 'Something has happened, such as a failover. No end follows.',
  holdfastTest: 'An administrator is testing the channel.',
};

function nameOf({ isTest, kind }: Message): keyof typeof notifications {
  if (isTest) return 'holdfastTest';
  if (kind === 'end') return 'holdfastEnds';
  return kind === 'notice' ? 'holdfastNotice' : 'holdfastBegins';
}

export interface Notification {
  readonly oid: string;
  readonly values: readonly { readonly oid: string; readonly value: Buffer | number }[];
}

/** Every notification has every object, because receivers find them by their position. */
export function notificationOf(message: Message): Notification {
  const values = objects.map(({ of, bytesMax }, index) => {
    const value = of(message);
    return {
      oid: `${rootOid}.1.${index + 1}.0`,
      value: bytesMax === null ? Number(value) : Buffer.from(cut(oneLine(`${value}`), bytesMax)),
    };
  });
  const number = Object.keys(notifications).indexOf(nameOf(message)) + 1;
  return { oid: `${rootOid}.0.${number}`, values };
}

const listed = (names: readonly string[]): string =>
  `{\n        ${names.join(',\n        ')}\n    }`;

function definition(head: string, clauses: readonly string[], text: string, place: string): string {
  const lines = [
    ...clauses,
    'STATUS current',
    `DESCRIPTION\n        "${text}"`,
    `::= { ${place} }`,
  ];
  return [head, ...lines].join('\n    ');
}

/** Returns the text of the MIB module. */
export function mibText(): string {
  const all = `OBJECTS ${listed(objects.map(({ name }) => name))}`;
  const levels = listed(Object.entries(severities).map(([name, value]) => `${name}(${value})`));
  const parts = [
    `-- Written by tools/docs.mjs; change src/alerts/channels/mib.ts, not this file.
HOLDFAST-MIB DEFINITIONS ::= BEGIN

IMPORTS
    MODULE-IDENTITY, OBJECT-TYPE, NOTIFICATION-TYPE, enterprises FROM SNMPv2-SMI
    TEXTUAL-CONVENTION FROM SNMPv2-TC
    MODULE-COMPLIANCE, OBJECT-GROUP, NOTIFICATION-GROUP FROM SNMPv2-CONF;

holdfastMIB MODULE-IDENTITY
    LAST-UPDATED "202612250000Z"
    ORGANIZATION "The Holdfast project"
    CONTACT-INFO "See the README of Holdfast."
    DESCRIPTION
        "The notifications of Holdfast clusters. The place of this module is provisional."
    REVISION "202612250000Z"
    DESCRIPTION
        "The first version."
    ::= { enterprises ${enterprise.join(' ')} }

HoldfastString ::= TEXTUAL-CONVENTION
    DISPLAY-HINT "512t"
    STATUS current
    DESCRIPTION
        "One line of text in UTF-8."
    SYNTAX OCTET STRING (SIZE (0..512))

holdfastNotifications OBJECT IDENTIFIER ::= { holdfastMIB 0 }
holdfastObjects OBJECT IDENTIFIER ::= { holdfastMIB 1 }
holdfastConformance OBJECT IDENTIFIER ::= { holdfastMIB 2 }`,
    ...objects.map(({ name, description, bytesMax }, index) => {
      const syntax =
        bytesMax === null ? `INTEGER ${levels}` : `HoldfastString (SIZE (0..${bytesMax}))`;
      const clauses = [`SYNTAX ${syntax}`, 'MAX-ACCESS accessible-for-notify'];
      return definition(
        `${name} OBJECT-TYPE`,
        clauses,
        description,
        `holdfastObjects ${index + 1}`,
      );
    }),
    ...Object.entries(notifications).map(([name, text], index) =>
      definition(`${name} NOTIFICATION-TYPE`, [all], text, `holdfastNotifications ${index + 1}`),
    ),
    definition(
      'holdfastObjectGroup OBJECT-GROUP',
      [all],
      'The objects that every notification carries.',
      'holdfastConformance 1',
    ),
    definition(
      'holdfastNotificationGroup NOTIFICATION-GROUP',
      [`NOTIFICATIONS ${listed(Object.keys(notifications))}`],
      'All notifications.',
      'holdfastConformance 2',
    ),
    `holdfastCompliance MODULE-COMPLIANCE
    STATUS current
    DESCRIPTION
        "What every server of a cluster sends."
    MODULE
        MANDATORY-GROUPS { holdfastObjectGroup, holdfastNotificationGroup }
    ::= { holdfastConformance 3 }`,
    'END\n',
  ];
  return parts.join('\n\n');
}

/** The channel `<journald>`. Node.js has no local datagram sockets, so `logger` writes the entries. */
import { existsSync } from 'node:fs';
import type { Deliver, Message } from '../message.ts';
import { failure, type Limits, oneByOne } from './attempt.ts';
import { fieldsOf } from './fields.ts';
import { run } from './run.ts';

const journaldLimitMs = 10_000;
const socket = '/run/systemd/journal/socket';
/** Marks every entry about an alert. People filter by it, so it must never change. */
export const journalMessageId = 'f2103f6671cebe4f8776570ae6063539';
/** The levels of syslog: crit, warning, notice. */
const priorities = { critical: 2, warning: 4, info: 5 } as const;

export function openJournald({ limitMs = journaldLimitMs }: Limits): Deliver {
  return oneByOne(async (message) => {
    // Without the socket, logger would drop the entry and report success.
    if (!existsSync(socket)) throw failure('HF-CHANNEL-023', { socket });
    const input = entryOf(message);
    await run({ path: 'logger', args: ['--journald'], env: {}, input, account: null, limitMs });
    return 'written to the journal';
  });
}

/** Each line is a field. A value with several lines becomes a field that occurs several times. */
function entryOf(message: Message): string {
  const own = fieldsOf(message).flatMap(([name, value]) => {
    const field = name === 'SUMMARY' ? 'MESSAGE' : `HOLDFAST_${name}`;
    return value.split('\n').flatMap((line) => (line === '' ? [] : `${field}=${line}`));
  });
  const priority = priorities[message.kind === 'end' ? 'info' : message.severity];
  const common = [
    `MESSAGE_ID=${journalMessageId}`,
    `PRIORITY=${priority}`,
    'SYSLOG_IDENTIFIER=holdfast',
    // This is the facility "daemon".
    'SYSLOG_FACILITY=3',
  ];
  return `${[...common, ...own].join('\n')}\n`;
}

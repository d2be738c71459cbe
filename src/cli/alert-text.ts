/** Formats the alerts of a server, its channels and its deliveries. */
import type { AlertList, Attempt, ChannelTest, ListedAlert } from '../contract/alert-delivery.ts';
import type { Incident } from '../contract/incident.ts';
import { isAlert } from '../messages/alert-ids.ts';
import { duration, table, timestamp } from './format.ts';

export const noChannelText =
  'Nobody is told of failures, because cluster.xml has no channel for alerts; see docs/operate/alerts.md.\n';

const deliveries: Readonly<Record<ListedAlert['delivery'], string>> = {
  sent: 'sent',
  'hold-down': 'not sent yet',
  silenced: 'silenced',
  'part of another': 'a part of the alert about its cause',
  planned: 'expected during planned work',
  'another server': 'sent by another server',
  'no route': 'sent to no channel',
};

/** Receivers and scripts must not be able to steer the terminal. */
const plain = (text: string): string => text.replace(/\p{Cc}+/gu, ' ');

const foldedMax = 3;

/** Returns the cause, what clients notice and the next step, with the first consequences beneath them. */
export function incidentText(incident: Incident, nowMs: number): string {
  const { severity, sinceWallMs, text, impact, hint, consequences } = incident;
  const shown =
    consequences.length > foldedMax + 1 ? consequences.slice(0, foldedMax) : consequences;
  const more = consequences.length - shown.length;
  const lines = [
    ...(impact === '' ? [] : [impact]),
    `What to do: ${hint}`,
    ...(shown.length === 0 ? [] : ['As a result:']),
    ...shown.map((one) => `  ${one.text}`),
    ...(more === 0 ? [] : [`  and ${more} more, which \`holdfast alert list -H '*'\` shows`]),
  ];
  const head = `${severity}, for ${duration(Math.max(0, nowMs - sinceWallMs))}: ${text}`;
  return `${plain(head)}\n${lines.map((line) => `  ${plain(line)}\n`).join('')}`;
}

/** Returns true if an incident says something about a module that its verdict does not. */
export function concerns(incident: Incident, module: string): boolean {
  if (isAlert(incident.id, 'risk')) return false;
  const all = [incident, ...incident.consequences];
  return isAlert(incident.id, 'peerSilent', 'peerHung') || all.some((one) => one.module === module);
}

export function alertListText(
  { alerts, channels, silences, secrets }: AlertList,
  nowMs: number,
): string {
  const alertText = ({
    key,
    code,
    severity,
    sinceWallMs,
    delivery,
    message,
    hint,
  }: ListedAlert): string =>
    `${key}  ${code}  ${severity}, for ${duration(nowMs - sinceWallMs)}, ${deliveries[delivery]}\n` +
    `  ${plain(message)}\n  ${hint}\n`;
  const channelRows = channels.map(({ name, kind, waiting, error }) => [
    ...[name, kind, String(waiting)],
    error === null ? 'no failure' : plain(error),
  ]);
  const silenceRows = silences.map(({ pattern, untilWallMs, by, reason }) => [
    ...[pattern, duration(untilWallMs - nowMs), by, reason],
  ]);
  const parts = [
    alerts.length === 0 ? 'there are no alerts\n' : alerts.map(alertText).join(''),
    table(['CHANNEL', 'KIND', 'WAITING', 'STATE'], channelRows, false) || noChannelText,
    table(['SILENCE', 'ENDS IN', 'BY', 'REASON'], silenceRows, false),
    secrets.length === 0 ? '' : `secrets: ${secrets.join(', ')}\n`,
  ];
  return parts.filter((part) => part !== '').join('\n');
}

export function attemptsText(attempts: readonly Attempt[]): string {
  const rows = attempts.map(({ wallMs, channel, kind, key, outcome, answer }) => [
    ...[timestamp(wallMs), channel, kind, key],
    `${outcome}: ${plain(answer)}`,
  ]);
  const head = ['TIME', 'CHANNEL', 'MESSAGE', 'KEY', 'RESULT'];
  return table(head, rows, false) || 'this server has not sent anything yet\n';
}

export function testsText(tests: readonly ChannelTest[]): string {
  const line = ({ channel, ok, answer }: ChannelTest): string =>
    `${channel}: ${ok ? 'delivered' : 'FAILED'}: ${plain(answer)}\n`;
  return tests.map(line).join('');
}

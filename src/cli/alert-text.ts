/** Formats the alerts of a server, its channels and its deliveries. */
import type { AlertList, Attempt, ChannelTest, ListedAlert } from '../contract/alert-delivery.ts';
import { duration, table, timestamp } from './format.ts';

export const noChannelText =
  'Nobody is told of failures, because cluster.xml has no channel for alerts; see docs/operate/alerts.md.\n';

const deliveries: Readonly<Record<ListedAlert['delivery'], string>> = {
  sent: 'sent',
  'hold-down': 'not sent yet',
  silenced: 'silenced',
  'part of another': 'a part of the alert about the lost server',
  'another server': 'sent by another server',
  'no route': 'sent to no channel',
};

/** Receivers and scripts must not be able to steer the terminal. */
const plain = (text: string): string => text.replace(/\p{Cc}+/gu, ' ');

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

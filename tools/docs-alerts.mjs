// Writes docs/reference/alerts.md from the table of alerts, for tools/docs.mjs.
import { codeOf } from '../dist/src/alerts/catalogue.js';
import { kinds, otherKind } from '../dist/src/messages/alert-kinds.js';

const capitals = (text) => text.replace(/\{(\w+)\}/g, (_all, name) => name.toUpperCase());

function whenOf({ isNotice, hold }) {
  if (isNotice === true) return 'notice';
  return { none: 'at once', short: 'after 2 s' }[hold] ?? 'hold-down';
}

function row(kind) {
  const key = capitals(kind.shared ?? `SERVER/${kind.id}`);
  const risk = { yes: 'yes', shown: 'by its cause', no: 'no' }[kind.endangers];
  const cells = [codeOf(kind), `\`${key}\``, kind.meaning, whenOf(kind), risk, capitals(kind.hint)];
  return `| ${cells.join(' | ')} |`;
}

function section(title, own) {
  const rows = own.toSorted((one, other) => one.number - other.number).map(row);
  const head = ['| code | key | meaning | sent | risk | next step |', '|---|---|---|---|---|---|'];
  return [`## ${title}`, '', ...head, ...rows, ''];
}

export function alertReference(note) {
  const all = [otherKind, ...kinds];
  return [
    note,
    '# Alerts and notices',
    '',
    'This is everything that Holdfast [reports](../operate/alerts.md). An alert begins and ends, and both messages carry its key. A notice has no end.',
    'The message itself says more than the column "meaning": it has the names, the figures and the cause. In a key, SERVER is the server that reports it, and',
    'PEER is another one. A key that begins with PEER or with `cluster` is seen by several servers, and sent by one of them.',
    '',
    'The column "risk" says whether the alert makes a module [at risk](../operate/protection.md). With "by its cause", the alert itself does not,',
    'but the states and the inspections do if its cause endangers the module.',
    '',
    ...section(
      'Servers and the cluster',
      all.filter(({ number }) => number < 200),
    ),
    ...section(
      'Modules',
      all.filter(({ number }) => number >= 200),
    ),
  ].join('\n');
}

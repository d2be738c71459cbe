/** The output of `holdfast doctor`, which follows the guidelines for Nagios plug-ins. */
import type { DoctorFinding, DoctorReport, DoctorStatus } from '../contract/doctor.ts';

export const nagiosCodes: Readonly<Record<DoctorStatus, number>> = {
  ok: 0,
  warning: 1,
  critical: 2,
  unknown: 3,
};

const verdicts = {
  protected: 'protected',
  atRisk: 'at risk',
  down: 'down',
  none: 'no verdict',
} as const;

/** The text must contain no bar, because the performance data begin at the first one. */
export function statusLine(status: DoctorStatus, text: string): string {
  return `HOLDFAST ${status.toUpperCase()} - ${text.replaceAll('|', '/').replace(/\s+/g, ' ')}`;
}

export function firstLine({ status, summary, findings }: DoctorReport): string {
  const counts = Object.keys(nagiosCodes).map(
    (one) => `${one}=${findings.filter(({ level }) => level === one).length}`,
  );
  return `${statusLine(status, summary)} | ${counts.join(' ')}\n`;
}

export function reportText(report: DoctorReport, isVerbose: boolean): string {
  const section = (title: string, belongs: (one: DoctorFinding) => boolean): string => {
    const own = report.findings.filter(belongs);
    if (own.length === 0) return '';
    const shown = own.filter(({ level }) => isVerbose || level !== 'ok');
    const quiet = new Set(own.filter(({ module }) => module === null).map(({ check }) => check));
    for (const { check } of shown) quiet.delete(check);
    return `\n${title}\n${shown.map(findingText).join('')}${quiet.size === 0 ? '' : row('ok', [...quiet].join(', '))}`;
  };
  return [
    firstLine(report),
    ...report.modules.map(({ name, protection }) =>
      section(
        `module ${name}: ${verdicts[protection?.verdict ?? 'none']}`,
        ({ module }) => module === name,
      ),
    ),
    ...report.servers.map((name) =>
      section(`server ${name}`, ({ node, module }) => node === name && module === null),
    ),
    section('cluster', ({ node, module }) => node === null && module === null),
  ].join('');
}

const row = (label: string, text: string): string => `  ${label.padEnd(10)}${text}\n`;

function findingText({ level, reason, text, remedy }: DoctorFinding): string {
  const label = level === 'ok' || level === 'note' ? level : level.toUpperCase();
  return (
    row(label, `${text}${reason === null ? '' : ` [${reason.code}]`}`) +
    (remedy === '' ? '' : row('', `hint: ${remedy}`))
  );
}

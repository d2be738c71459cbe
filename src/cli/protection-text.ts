/** Formats the verdict on a module. */
import { styleText } from 'node:util';
import type { Protection, Risk, RiskList } from '../contract/protection.ts';
import { duration } from './format.ts';

const words = { protected: 'protected', atRisk: 'at risk', down: 'down' } as const;
const colors = { protected: 'green', atRisk: 'yellow', down: 'red' } as const;
const briefMax = 3;

function headline(module: string, { verdict }: Protection, color: boolean): string {
  const word = words[verdict];
  return `${module} is ${color ? styleText(colors[verdict], word, { validateStream: false }) : word}\n`;
}

const riskLine = ({ text, accepted }: Risk): string =>
  `  ${text}${accepted ? ' (accepted)' : ''}\n`;

const coverageLine = ({ coverage }: Protection): string => (coverage ? `  ${coverage}\n` : '');

/** A light module is at risk by its nature. */
const needsRemedy = ({ accepted, reason }: Risk): boolean =>
  !accepted && reason.code !== 'HF-RISK-005';

/** Returns the verdict with its most important risks. An older server has none. */
export function verdictText(
  module: string,
  protection: Protection | undefined,
  color: boolean,
): string {
  if (protection === undefined) return '';
  const lines = protection.risks.slice(0, briefMax).map(riskLine);
  const more = protection.risks.length - briefMax;
  if (more > 0) lines.push(`  \`holdfast risk list ${module}\` shows ${more} more\n`);
  else if (protection.verdict === 'atRisk' && protection.risks.some(needsRemedy))
    lines.push(`  \`holdfast risk list ${module}\` checks again, and shows what to do\n`);
  return headline(module, protection, color) + (lines.join('') || coverageLine(protection));
}

function riskAndRemedy(risk: Risk): string {
  const swap = risk.blocksSwap ? ' Until then, a swap needs --force.' : '';
  return `${riskLine(risk)}    ${risk.id}: ${risk.remedy}${swap}\n`;
}

/** Returns the verdict with all risks, their ids and their remedies, or else with what it covers. */
export function remediesText(
  module: string,
  protection: Protection | undefined,
  color: boolean,
): string {
  if (protection === undefined) return '';
  const lines = protection.risks.map(riskAndRemedy);
  return headline(module, protection, color) + (lines.join('') || coverageLine(protection));
}

/** Returns the verdict with all risks, their ids and their remedies, and the evidence. */
export function risksText(
  module: string,
  protection: Protection | undefined,
  color: boolean,
  nowMs = Date.now(),
): string {
  if (protection === undefined) return '';
  const lines = protection.risks.map(riskAndRemedy);
  const probes = (protection.probes ?? [])
    .filter(({ text }) => protection.risks.every((risk) => !risk.text.endsWith(text)))
    .map(({ text }) => `  path probe: ${text}\n`);
  const proofs = (protection.proofs ?? []).map(({ node, kind, wallMs, isCurrent }) => {
    const what = kind === 'service' ? 'served the application' : 'passed a rehearsal';
    const age = duration(Math.max(1000, nowMs - wallMs));
    return `  proof: ${node} ${what} ${age} ago${isCurrent ? '' : ', but has changed since'}\n`;
  });
  const evidence = [...proofs, coverageLine(protection), ...probes];
  return headline(module, protection, color) + [...lines, ...evidence].join('');
}

export function acceptancesText({ acceptances }: RiskList, nowMs: number): string {
  const lines = acceptances.map(({ id, text, by, comment, wallMs }) => {
    const when = `${duration(Math.max(0, nowMs - wallMs))} ago${by === '' ? '' : ` by ${by}`}`;
    return `  ${id}, ${when}: ${text}${comment === '' ? '' : ` (${comment})`}\n`;
  });
  return lines.length === 0 ? '' : `accepted:\n${lines.join('')}`;
}

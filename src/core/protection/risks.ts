/** The identity of risks, and how they relate to the other alerts of a module. */
import { topicOf } from '../../messages/alert-ids.ts';
import { alertKinds, type AlertName, kinds } from '../../messages/alert-kinds.ts';
import type { CodedReason } from '../../messages/reason.ts';
import type { JudgedRisk } from './types.ts';

export const downCode = 'HF-RISK-001';
export const otherDataCode = 'HF-RISK-122';
/** These say that nothing was seen. Whoever accepts one declares that to be right, which ends it. */
export const declarable = ['HF-RISK-145', 'HF-RISK-146'];

const isDataDirectory = (trait: unknown): boolean =>
  typeof trait === 'string' && trait.startsWith('the data directory');

/** Returns the risk by which the application itself says that the `secondary` would not serve its data. */
export const lackOfData = <Risk extends Omit<JudgedRisk, 'alerts' | 'isInspected'>>(
  risks: readonly Risk[],
  secondary: string | undefined,
): Risk | undefined =>
  risks
    .filter(({ node, accepted, blocksSwap }) => blocksSwap && !accepted && node !== secondary)
    .find(({ reason }) => reason.code === 'HF-RISK-073' || isDataDirectory(reason.values['name']));

/** The topics of the alerts under which a failure might not be survived, whatever the states say. */
export const endangering: readonly string[] = kinds
  .filter(({ endangers }) => endangers === 'yes')
  .map(topicOf);

const topics = (...names: readonly AlertName[]): string[] =>
  names.map((name) => topicOf(alertKinds[name]));

const failures = [
  ...topics('stopped', 'failing', 'operator', 'start', 'config', 'ended', 'unfit', 'link'),
  ...topics('network', 'rules', 'lease', 'vip', 'local', 'engine', 'apart', 'peer', 'refused'),
  ...topics('track', 'delivery', 'bgpSession'),
];

/** The topics of the alerts that already tell people about a risk, by its code. */
export const reportedBy: Readonly<Record<string, readonly string[]>> = {
  [downCode]: failures,
  'HF-RISK-004': topics('alone'),
  'HF-RISK-006': failures,
  'HF-RISK-007': failures,
  'HF-RISK-008': [...topics('alone'), ...failures],
  'HF-RISK-009': [...topics('alone'), ...failures],
  'HF-RISK-010': [...topics('alone'), ...failures],
  'HF-RISK-011': [...topics('alone'), ...failures],
  'HF-RISK-014': topics('arbiter'),
  'HF-RISK-022': topics('different'),
  'HF-RISK-051': topics('filesystem'),
  'HF-RISK-052': topics('filesystem'),
  'HF-RISK-053': topics('reach', 'vip'),
  'HF-RISK-054': topics('link', 'vip'),
  'HF-RISK-056': topics('running'),
};

/** The values that may change while a risk stays the same. The server is one, because the roles of a mirror change. */
const incidental = new Set([
  ...['node', 'module', 'reason', 'state', 'readiness', 'command'],
  ...['one', 'other', 'value', 'otherValue', 'observer'],
]);

/** Returns the code, followed by a hash (FNV-1a) of what the risk is about. Acceptances are stored under it. */
function idOf({ code, values }: CodedReason): string {
  const names = Object.keys(values).filter((name) => !incidental.has(name));
  // The files that show other data are only examples.
  if (names.length === 0 || code === otherDataCode) return code;
  let hash = 0x811c9dc5;
  for (const letter of JSON.stringify(names.sort().map((name) => values[name]))) {
    hash = Math.imul(hash ^ (letter.codePointAt(0) ?? 0), 0x01000193);
  }
  return `${code}.${(hash >>> 0).toString(16).padStart(8, '0')}`;
}

export function risk(
  code: string,
  node: string | null,
  values: CodedReason['values'] = {},
  more: Partial<Pick<JudgedRisk, 'alerts' | 'blocksSwap' | 'isInspected'>> = {},
): JudgedRisk {
  const reason = { code, values: node === null ? values : { node, ...values } };
  const usual = { accepted: false, blocksSwap: false, isInspected: false, alerts: 'soon' } as const;
  return { id: idOf(reason), reason, node, ...usual, ...more };
}

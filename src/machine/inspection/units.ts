/** Inspects the systemd units that a module starts. */
import { existsSync } from 'node:fs';
import { trait } from '../../core/protection/traits.ts';
import { groupFile, hostSystemd, showUnit, whyNoSystemd } from '../../checkers/systemctl.ts';
import type { Trait } from '../../contract/protection.ts';
import { type Reason, reason } from '../../messages/reason.ts';
import { lookUpAccounts } from '../../system/accounts.ts';
import { answerOf } from '../../system/answer.ts';
import { readUnit, readUnits } from '../../system/units.ts';
import { checksumOf } from './checksums.ts';
import { isWithin } from '../places.ts';

const properties = [
  'User',
  'DynamicUser',
  'ExecStart',
  'RootDirectory',
  'RootImage',
  'Wants',
  'FragmentPath',
  'WorkingDirectory',
];

/** A unit such as postgresql.service starts even if its instance is masked, which then does not count as its worker. */
async function unusableInstances(umbrella: string, wants: readonly string[]): Promise<Reason[]> {
  const prefix = umbrella.replace(/\.service$/, '@');
  const instances = wants.filter((unit) => unit.startsWith(prefix));
  const shown = await Promise.all(
    instances.map((unit) => showUnit(unit, hostSystemd, new AbortController().signal)),
  );
  return shown
    .filter(({ load }) => load !== 'loaded')
    .map(({ id: unit, load: state }) => reason('HF-RISK-062', { unit, state }));
}

/** Returns the full names of the units and of their workers, what would keep them from starting, and their traits. */
export async function inspectUnits(
  listed: readonly string[],
  dirs: readonly string[],
  key: string,
) {
  const names: string[] = [];
  const lacks: Reason[] = [];
  const traits: Trait[] = [];
  let commands = '';
  /** A service has run a command and ended, so any work goes on outside it. */
  let isDetached = false;
  for (const name of whyNoSystemd(hostSystemd) === null ? listed : []) {
    const {
      id: unit,
      load,
      workers,
      isOneshot,
    } = await showUnit(name, hostSystemd, new AbortController().signal);
    names.push(unit, ...workers);
    if (load !== 'loaded') {
      lacks.push(reason('HF-RISK-062', { unit, state: load }));
      continue;
    }
    const { field, words } = await readUnit(unit, { properties });
    commands += ` ${unit} ${field('ExecStart')} ${field('WorkingDirectory')}`;
    isDetached ||= isOneshot && workers.length === 0;
    const files =
      field('FragmentPath') === '' ? '' : await answerOf('systemctl', ['cat', '--', unit]);
    const settings = files.split('\n').filter((line) => !/^\s*(?:[#;]|$)/.test(line));
    const value = checksumOf(key, settings.join('\n'));
    traits.push(trait('unitTrait', { unit }, value));
    lacks.push(...(await unusableInstances(unit, words('Wants'))));
    if (field('RootDirectory') !== '' || field('RootImage') !== '') continue;
    const path = /^\{ path=(\/.*?) ; .*ignore_errors=no/.exec(field('ExecStart'))?.[1];
    if (path !== undefined && !isWithin(path, dirs) && !existsSync(path)) {
      lacks.push(reason('HF-RISK-063', { unit, path }));
    }
    const user = field('User');
    if (/^\d*$/.test(user) || field('DynamicUser') === 'yes') continue;
    const [account] = await lookUpAccounts('user', [user]);
    if (account === undefined) lacks.push(reason('HF-RISK-064', { unit, user }));
    // The numbers matter only as the owners of replicated files.
    if (account === undefined || dirs.length === 0) continue;
    traits.push(trait('accountTrait', { user }, `${account.number}:${account.gid}`));
  }
  return { names, lacks, traits, commands, isDetached };
}

/** Returns the files that list the processes of these units. */
export async function groupsOf(names: readonly string[]): Promise<string[]> {
  const units = await readUnits(names, { properties: ['ControlGroup'] });
  const groups = units.flatMap(({ words }) => words('ControlGroup'));
  return groups.flatMap((group) => groupFile(hostSystemd, group, 'cgroup.procs') ?? []);
}

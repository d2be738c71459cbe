import { resourcesOf, type Rule } from '../core/checks/failover-rules.ts';
import { actions, belowBin, type Fields } from './fields.ts';
import type { CheckBase, CheckConfig, CheckWhen, Mode } from './model.ts';
import { atLeastOneSecond, isMonitor, readAction, readMonitor, readTiming } from './monitors.ts';
import { readDevice, readServerCheck } from './server-checks.ts';
import { hostName, parseAddress } from './values.ts';
import type { Element } from './xml.ts';

const moments = ['both', 'pre', 'prim', 'second'] as const;

/** Reads the checkers of a module. */
export function readChecks(
  element: Element | undefined,
  fields: Fields,
  canSwap = false,
): CheckConfig[] {
  const lines = new Map<string, number>();
  const checks: CheckConfig[] = [];
  for (const child of element?.children ?? []) {
    const check = readCheck(child, fields);
    if (check === null) continue;
    const key = `${check.kind} ${check.ident}`;
    const first = lines.get(key);
    if (first !== undefined) {
      const values = { element: child.name, name: check.ident, first };
      fields.problems.error('HF-CONFIG-068', child.line, values);
    } else lines.set(key, child.line);
    checks.push(
      isSwapping(child, fields, canSwap) ? { ...check, action: 'noaction', swaps: true } : check,
    );
  }
  return checks;
}

/** Returns true if the action is `swap`, which is the default for pings and links wherever it is possible. */
function isSwapping(element: Element, fields: Fields, canSwap: boolean): boolean {
  if (!fields.given(element, 'action')) return canSwap && ['ping', 'intf'].includes(element.name);
  if (fields.text(element, 'action') !== 'swap') return false;
  const line = fields.line(element, 'action');
  if (!canSwap) fields.problems.error('HF-CONFIG-147', line, { element: element.name });
  return true;
}

/**
 * Warns of checks that stop the application although its own state may be sound, whatever the other servers find. A farm's
 * members fail a link or a disk one by one, so only their pings count.
 */
export function warnOfStops(
  checks: readonly CheckConfig[],
  rules: readonly Rule[],
  mode: Mode,
  { problems }: Fields,
): void {
  const kinds = mode === 'farm' ? ['ping'] : ['ping', 'intf', 'disk', 'filesystem'];
  for (const check of checks.filter(({ kind }) => kinds.includes(kind))) {
    const resource = `${check.kind}.${check.ident}`;
    const ruled = rules.filter(({ when }) => resourcesOf(when, [resource]).includes(resource));
    const { action } = [check, ...ruled].find((one) => ['wait', 'stop'].includes(one.action)) ?? {};
    if (action !== undefined) problems.warning('HF-CONFIG-148', check.line, { resource, action });
  }
}

function readCheck(element: Element, fields: Fields): CheckConfig | null {
  const when = moment(element, fields);
  const to = fields.child(element, 'to');
  const base = { ident: fields.text(element, 'ident'), when, ...patience(element, fields) };
  if (isMonitor(element)) {
    return readMonitor(element, { ...base, action: readAction(element, when, fields) }, fields);
  }
  // An IP address to look for on this server must be an address. A host to probe may also be given
  // by name.
  const addr =
    element.name === 'ping'
      ? readHosts(to, 'addr', fields)
      : ((element.name === 'ip' ? fields.address(to, 'addr')?.text : fields.host(to, 'addr')) ??
        '');
  const interval = () => atLeastOneSecond(to, 'interval', fields);
  const timing = () => readTiming(to, fields);
  switch (element.name) {
    case 'tcp': {
      const action = readAction(element, when, fields);
      const port = fields.int(to, 'port');
      return { ...base, kind: 'tcp', action, addr, port, ...timing() };
    }
    case 'ping': {
      const action = fields.oneOf(element, 'action', actions);
      const need = fields.oneOf(element, 'need', ['any', 'all']);
      return { ...base, kind: 'ping', action, addr, need, ...timing() };
    }
    case 'intf':
      return { ...base, kind: 'intf', action: 'wait', ...readDevice(element, fields) };
    case 'ip':
      return { ...base, kind: 'ip', action: 'stopstart', addr, intervalMs: interval() };
    case 'custom': {
      const exec = fields.text(element, 'exec');
      belowBin(element, 'exec', exec, fields);
      const action = fields.oneOf(element, 'action', actions);
      return { ...base, kind: 'custom', action, exec, arg: fields.raw(element, 'arg') };
    }
    case 'module': {
      const name = fields.text(element, 'name');
      return {
        ...base,
        kind: 'module',
        ident: base.ident === '' ? name : base.ident,
        action: 'wait',
        name,
        ...(fields.given(element, 'run') && { run: readRun(element, when, fields) }),
        addr: addr === '' ? null : addr,
        port: fields.int(to, 'port'),
        ...timing(),
      };
    }
    case 'splitbrain':
      return readSplitbrain(element, base, fields);
    default:
      return readServerCheck(element, base, fields);
  }
}

function readRun(element: Element, when: CheckWhen, fields: Fields): 'after' | 'with' {
  const run = fields.oneOf(element, 'run', ['after', 'with']);
  const unused = [
    ...element.children.map(({ name }) => `<${name}>`),
    ...['failures', 'delay', 'ontimeout', 'repair']
      .filter((name) => fields.given(element, name))
      .map((name) => `the attribute "${name}"`),
    ...(when === 'pre' ? [] : [`when="${when}"`]),
  ];
  for (const what of unused) fields.problems.error('HF-CONFIG-463', element.line, { run, what });
  return run;
}

/** Reads `<splitbrain>`. It has no action of its own: it can only prevent a takeover. */
function readSplitbrain(
  element: Element,
  base: Omit<CheckBase, 'action'>,
  fields: Fields,
): CheckConfig {
  const exec = fields.text(element, 'exec');
  if (exec !== 'ping') belowBin(element, 'exec', exec, fields);
  const arg = exec === 'ping' ? readHosts(element, 'arg', fields) : fields.raw(element, 'arg');
  return { ...base, kind: 'splitbrain', action: 'noaction', exec, arg };
}

/** Returns a list of addresses and host names with single spaces between them. */
function readHosts(element: Element, attribute: string, fields: Fields): string {
  const value = fields.raw(element, attribute);
  const hosts = value.split(/[\s,;]+/).filter((one) => one !== '');
  if (attribute === 'addr' && hosts.length <= 1) return fields.host(element, attribute) ?? '';
  const found = hosts.map((one) => hostName(one) ?? parseAddress(one)?.text ?? null);
  if (found.length > 0 && !found.includes(null)) return found.join(' ');
  const wanted = 'IP addresses or host names, separated by spaces';
  const origin = element.attributes.get(attribute)?.origin ?? '';
  const values = { attribute, element: element.name, value, origin, wanted };
  fields.problems.error('HF-CONFIG-016', fields.line(element, attribute), values);
  return '';
}

/** Reads the attributes that several checks share. A check without them has their defaults. */
function patience(element: Element, fields: Fields): Omit<CheckBase, 'ident' | 'when' | 'action'> {
  const repair = fields.text(element, 'repair');
  belowBin(element, 'repair', repair, fields);
  return {
    failures: Math.max(1, fields.int(element, 'failures')),
    delayMs: fields.ms(element, 'delay'),
    onTimeout: fields.oneOf(element, 'ontimeout', ['fail', 'warn']),
    repair: repair === '' ? null : repair,
    line: element.line,
  };
}

/** Only mirrors have a secondary. Elsewhere `prim` means that the application runs. */
function moment(element: Element, fields: Fields): CheckWhen {
  const when = fields.oneOf(element, 'when', moments);
  const mode = fields.text(element.parent?.parent ?? element, 'mode');
  if (mode !== 'mirror' && when === 'second') {
    const values = { element: element.name, value: when, mode };
    fields.problems.error('HF-CONFIG-075', fields.line(element, 'when'), values);
  }
  return when;
}

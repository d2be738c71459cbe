/** Works out how `--port` moves a module to another TCP port, on which its application already listens. */
import { failureOf } from '../agent/watch/port-checks.ts';
import type { PortCheck } from '../agent/templates/service-module.ts';
import type { ReadyConfig } from '../config/model.ts';
import { parseModuleConfig } from '../config/module.ts';
import {
  adopt,
  changeValue,
  editXml,
  elementsIn,
  nameIn,
  removeElements,
  spell,
  type Spelled,
  textOf,
  valueIn,
} from '../config/spelling.ts';
import type { RunningService } from '../contract/agent.ts';
import type { ProtectPlan } from '../contract/protect.ts';
import type { ServicePort } from '../core/checks/services.ts';
import { HoldfastError } from '../errors.ts';
import { tryReadyScript } from '../presets/ask.ts';
import type { Preset } from '../presets/preset.ts';
import { readUnits } from './commands.ts';
import type { Repetition } from './extension-plan.ts';
import { mayAnswerAt, openPorts, placesText, portsOf } from './ports.ts';
import type { Team } from './servers.ts';
import { workersOf } from './units.ts';

interface PortMove {
  readonly from: number;
  readonly to: number;
  /** True if the application still listens on the former port, so that a farm keeps balancing it. */
  readonly keepsFormer: boolean;
}

/** Returns the ports of a module's gate and of its scripts. */
export const mainPortsOf = ({ readyPort, vars }: Repetition['installed']): number[] =>
  [readyPort ?? 0, Number(vars['PORT'])].filter((port) => port > 0);

/** Changes the rules of one group of a farm. */
function moveRules(group: Spelled, { from, to, keepsFormer }: PortMove): void {
  const rulesOf = (port: number): Spelled[] =>
    elementsIn(group, 'rule').filter(
      (rule) => valueIn(rule, 'port') === String(port) && valueIn(rule, 'proto') !== 'udp',
    );
  const former = rulesOf(from);
  for (const rule of rulesOf(to).length > 0 ? [] : former) {
    const { children } = spell(rule.lead.replace(/^[^]*(?=\n)/, '') + textOf(rule));
    for (const copy of children) changeValue(copy, 'port', () => String(to));
    adopt(group, children);
  }
  if (!keepsFormer) removeElements(group, (one) => former.includes(one));
}

/** Returns a userconfig.xml whose checks, rules and scripts use the new port. All else keeps its spelling. */
export function withPort(xml: string, move: PortMove): string {
  const [from, to] = [String(move.from), String(move.to)];
  const moved = (value: string): string => (value.trim() === from ? to : value);
  return editXml(xml, (file) => {
    const monitors = elementsIn(file, 'check').flatMap((check) => elementsIn(check));
    const isTaken = monitors.some((one) => valueIn(one, 'ident') === `port${to}`);
    // The monitor of a port that stays open still has its use.
    for (const one of [...elementsIn(file, 'ready'), ...(move.keepsFormer ? [] : monitors)]) {
      changeValue(one, 'port', moved);
      changeValue(one, 'ident', (name) =>
        name === `port${from}` && !isTaken ? `port${to}` : name,
      );
    }
    for (const one of elementsIn(file, 'var'))
      if (nameIn(one) === 'PORT') changeValue(one, 'value', moved);
    for (const group of elementsIn(file, 'group')) moveRules(group, move);
  });
}

/** Returns the TCP ports of the application. Those of containers belong to none of its units. */
async function listening(units: readonly string[], services: readonly RunningService[]) {
  const listed = await readUnits(units);
  const own = await portsOf([...listed, ...(await workersOf(listed))], services, []);
  const all = own.length > 0 ? own : await openPorts(null);
  return all.filter(({ protocol }) => protocol === 'tcp');
}

function gateAt(ready: ReadyConfig, port: number): PortCheck {
  const { kind, addr, path, tls = false, host, protocol, status: [range] = [] } = ready;
  if (kind === 'greeting' && protocol !== undefined) return { kind, addr, port, protocol };
  if (kind !== 'http') return { kind: 'tcp', addr, port };
  return { kind, addr, port, path, tls, status: range?.join('-') ?? null, ...(host && { host }) };
}

/** Returns why the module would not work with the new port, or null. A failing check would restart it. */
async function faultOf(
  { agent, cluster }: Team,
  { record, installed, xml, states }: Repetition,
  { from, to }: PortMove,
  open: readonly ServicePort[],
  presets: readonly Preset[],
): Promise<string | null> {
  const { module: name, mode, vips } = record.plan;
  const places = open.filter(({ port }) => port === to);
  if (places.length === 0) return `the application does not listen there on ${agent.node}`;
  const wasForClients = record.plan.ports.some(
    (one) => one.port === from && mayAnswerAt(one, vips),
  );
  if (wasForClients && !places.some((one) => mayAnswerAt(one, vips)))
    return `the virtual IP does not lead to ${placesText(places)}`;
  const ready = parseModuleConfig(xml, { name, cluster: agent.cluster().config }).config?.ready;
  const whys = [ready?.port === from ? await failureOf(gateAt(ready, to)) : null];
  const subject = { units: installed.units, port: to, isServing: true };
  for (const preset of Number(installed.vars['PORT']) === from ? presets : [])
    if ('ready' in preset.scripts) whys.push(await tryReadyScript(preset, subject));
  const why = whys.find((one) => one !== null);
  if (why !== undefined) return `the health check fails there: ${why}`;
  for (const { node, status } of mode === 'farm' ? states : []) {
    if (node === agent.node || status?.state !== 'UP') continue;
    const theirs = (await cluster.client(node).processes()).flatMap(({ ports }) => ports);
    if (!theirs.some(({ port, protocol }) => port === to && protocol === 'tcp'))
      return `the application does not listen there on ${node}`;
  }
  return null;
}

/** Returns what an order changes about the port: the parts of the plan, its steps and its notes. Throws HF-PROTECT-066, -067. */
export async function planPort(team: Team, again: Repetition, presets: readonly Preset[]) {
  const { record, installed, xml, newPort: to } = again;
  const { module, mode, ports, checks = [], client } = record.plan;
  if (to === null) return { changed: { xml, ports, checks }, steps: [], notes: [] };
  const open = await listening(installed.units, await team.agent.processes());
  const isOpen = (wanted: number): boolean => open.some(({ port }) => port === wanted);
  const known = mainPortsOf(installed);
  const from = known.find((port) => !isOpen(port)) ?? known[0];
  if (from === undefined) throw new HoldfastError('HF-PROTECT-067', { module });
  const move = { from, to, keepsFormer: isOpen(from) };
  const moved = withPort(xml, move);
  // The port is then hidden in a macro.
  if (moved === xml) throw new HoldfastError('HF-PROTECT-067', { module });
  const reason = await faultOf(team, again, move, open, presets);
  if (reason !== null) throw new HoldfastError('HF-PROTECT-066', { module, port: to, reason });
  const isReplaced = ({ port, protocol }: ServicePort): boolean =>
    protocol === 'tcp' && (port === to || (port === from && !move.keepsFormer));
  const changed = {
    xml: moved,
    ports: [...ports.filter((one) => !isReplaced(one)), ...open.filter(({ port }) => port === to)],
    checks: checks.map((text) => text.replace(new RegExp(`^port ${from}\\b`), `port ${to}`)),
    ...(client !== undefined && {
      client: client.replace(new RegExp(`(?<![\\d.])${from}(?![\\d.])`), String(to)),
    }),
  } satisfies Partial<ProtectPlan>;
  const steps = [
    `Check port ${to} instead of port ${from}.`,
    ...(mode === 'farm'
      ? [`Balance port ${to} ${move.keepsFormer ? 'as well as' : 'instead of'} port ${from}.`]
      : []),
  ];
  const note = `The application must use port ${to} on the standby too. \`holdfast sync ${module}\` copies its settings.`;
  return { changed, steps, notes: mode === 'mirror' ? [note] : [] };
}

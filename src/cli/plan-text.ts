/**
 * Formats the plan of `protect`. Servers of any version send their steps and notes as sentences, so
 * those are sorted by their words here. A sentence that no pattern knows is always printed.
 */
import { isWithin } from '../system/within.ts';
import type { ProtectPlan } from '../contract/protect.ts';

type Section = readonly [label: string, lines: readonly string[]];

const nothing = 'nothing is replicated';

const anyOf =
  (...patterns: readonly RegExp[]) =>
  (sentence: string): boolean =>
    patterns.some((pattern) => pattern.test(sentence));

/** The steps and notes that clients notice. */
const interrupts = anyOf(
  /^(?:Restart the application|Stop the module on|Enable and restart) /,
  /^(?:Pause \S+, by saving|Shut \S+ down|(?:Continue|Boot) \S+ under the module)/,
  /^(?:All containers are restarted|The file handles change) once/,
);

/** The notes about data, jobs, ports and failures that the module does not cover. */
const isGap = anyOf(
  /nothing is replicated|is not replicated|^Only volumes|^Only InnoDB|a crash loses/,
  /[Ee]ach server (?:of the farm keeps|has) its own/,
  /would not move|do not move|stays? (?:with|on) this server/,
  /does not lead to|will be refused|^Only the ports that listen|^The farm needs a <rule>/,
  /^No port is checked|unnoticed|is not monitored|^A container that fails/,
);

/** What every plan does, and what needs no decision. */
const isRoutine = anyOf(
  /^Disable .*, so that only the module starts the application/,
  /^Rehearse a takeover/,
  /^From the restart on, Holdfast observes/,
);

const acks = {
  strict: 'strict: every write waits for the other server',
  fsync: 'fsync: what the application syncs is on both servers',
};

/** The configuration decides, because it may have been edited since the first plan. */
const replicatesNothing = ({ xml }: ProtectPlan): boolean => !/<(?:replicated|volume)\s/.test(xml);

function interruptionOf({ steps, notes, guest, mode }: ProtectPlan): string[] {
  const causes = steps.filter(interrupts);
  if (causes.length === 0) return ['none'];
  const effect = guest?.keepsMemory
    ? 'Clients wait until the guest continues.'
    : mode === 'farm'
      ? 'Clients lose their connections to each server when the application restarts there.'
      : 'Clients lose their connections, and wait until the application has started again.';
  return [...causes, effect, ...notes.filter(interrupts)];
}

function factsOf(plan: ProtectPlan, detail: boolean): Section[] {
  const listed = (values: readonly string[], gap: string): readonly string[] =>
    detail || values.length === 0 ? values : [values.join(gap)];
  const ports = plan.ports.map(
    ({ port, protocol, addrs }) => `${port}/${protocol} on ${addrs.join(', ')}`,
  );
  return [
    ['preset', plan.preset === null && !detail ? [] : [plan.preset ?? 'none']],
    ['units', listed(plan.units, ', ')],
    ['users', detail ? plan.users : []],
    ['ports', listed(ports, '; ')],
    [
      'directories',
      plan.directories.map(
        ({ path, source, volume }) => `${path} (${volume ? 'a volume' : source})`,
      ),
    ],
    ['ack', plan.ack === null ? [] : [acks[plan.ack]]],
    ['checks', plan.checks ?? []],
    ['client', plan.client === undefined ? [] : [plan.client]],
  ];
}

/**
 * Sums up the steps. Every path that is copied stays visible, by its own name or by that of a folder
 * above it, and whatever is replaced or removed keeps its own line.
 */
function summaryOf(steps: readonly string[]): Section[] {
  const kept: string[] = [];
  const created = new Map<string, string[]>();
  const others: string[] = [];
  for (const step of steps) {
    const path = /^Keep (\/.*) equal\.$/.exec(step)?.[1];
    const [, node, thing] = /^On (\S+), create (.*)\.$/.exec(step) ?? [];
    if (path !== undefined) kept.push(path);
    else if (node === undefined || thing === undefined) others.push(step);
    else created.set(node, [...(created.get(node) ?? []), thing]);
  }
  const creations = [...created].flatMap(([node, things]) => {
    const isCovered = (thing: string): boolean =>
      thing.startsWith('/') && isWithin(thing, [...kept, ...things.filter((one) => one !== thing)]);
    const named = things.filter((thing) => !isCovered(thing));
    const more = things.length - named.length;
    const rest = `${more} ${more === 1 ? 'entry' : 'entries'} in the paths that this plan names`;
    return `On ${node}, create ${[...named, ...(more > 0 ? [rest] : [])].join(', ')}.`;
  });
  return [
    ['kept equal', kept],
    ['changes', [...creations, ...others]],
  ];
}

/** Returns the interruption, what will not be protected, and then the rest. `detail` lists every step. */
export function planText(plan: ProtectPlan, detail: boolean): string {
  const { steps, notes } = plan;
  const gaps = notes.filter((note) => !interrupts(note) && isGap(note));
  const remarks = notes.filter((note) => !interrupts(note) && !isGap(note));
  const isUnsaid = replicatesNothing(plan) && !gaps.some((gap) => gap.includes(nothing));
  const sections: readonly Section[] = [
    ['interruption', interruptionOf(plan)],
    ['not protected', isUnsaid ? [`Each server keeps its own files: ${nothing}.`, ...gaps] : gaps],
    ...factsOf(plan, detail),
    ...(detail
      ? [['steps', steps] as const]
      : summaryOf(steps.filter((step) => !interrupts(step) && !isRoutine(step)))),
    ['notes', detail ? remarks : remarks.filter((note) => !isRoutine(note))],
  ];
  const rows = sections.flatMap(([label, lines]) =>
    lines.map((line, at) => `  ${(at === 0 ? label : '').padEnd(15)}${line}\n`),
  );
  if (!detail && steps.length > 1)
    rows.push(`  With --detail, the plan lists all ${steps.length} steps.\n`);
  const whose = plan.guest ? `for the guest ${plan.guest.name}` : `at ${plan.vips.join(', ')}`;
  return `${plan.module}: a ${plan.mode} on ${plan.servers.join(', ')} ${whose}\n${rows.join('')}`;
}

/** Adds to the final verdict that nothing is replicated, unless it says so itself. */
export function withCaveat(verdict: string, plan: ProtectPlan): string {
  if (plan.exists || !replicatesNothing(plan) || verdict.includes(nothing)) return verdict;
  return `${verdict}  ${nothing}, so each server keeps its own files\n`;
}

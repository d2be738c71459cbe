/** Works out what a further order of `protect` would add to a module. It changes nothing. */
import { randomUUID } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { isAutomaticPrimary } from '../contract/primary.ts';
import { isWithin, textOf } from '../machine/places.ts';
import { userconfig } from '../agent/templates/history.ts';
import { checkText } from '../agent/templates/service-module.ts';
import { elementsIn, nameIn, spell } from '../config/spelling.ts';
import type { ProtectOrder, ProtectPlan } from '../contract/protect.ts';
import { HoldfastError } from '../errors.ts';
import { readPresets } from '../presets/catalogue.ts';
import { checksumOf, checksumsFile, presetFiles } from '../presets/module-files.ts';
import { inSubprocess } from '../system/subprocess.ts';
import type { findAdditions, Present } from './additions.ts';
import { describeAttachments, filesFor } from './attachments.ts';
import { monitorsXml, unitMonitorXml } from './checks-xml.ts';
import { chooseChecks } from './checks.ts';
import { unique } from './commands.ts';
import { meantBy } from './directories.ts';
import { type Application, wrongValue } from './discover.ts';
import { Equaliser, keepEqual } from './equalise.ts';
import { extendedXml } from './extension-xml.ts';
import { type LocalServer, type ServerState, surveyMs } from './local-server.ts';
import { obstaclesOn } from './obstacles.ts';
import { existingPlan, hasUnit, surveyAll, watchesOn } from './plan.ts';
import { mainPortsOf, planPort } from './port-change.ts';
import { mayAnswerAt, placesText } from './ports.ts';
import { filesOf } from './preset-files.ts';
import { compareFindings } from './preset-findings.ts';
import { Assignment, type Extension, type ProtectRecord } from './record.ts';
import { ask, type Team } from './servers.ts';
import { isBootMask, linksToKeep } from './unit-links.ts';
import { joinedStates, statesOf } from './unit-states.ts';

/** An order that concerns a module which exists. */
export interface Repetition {
  readonly record: ProtectRecord;
  readonly installed: Awaited<ReturnType<LocalServer['modules']>>[number];
  readonly xml: string;
  /** The order with only the further units. */
  readonly order: ProtectOrder;
  /** The port of the order, unless the module has it already. */
  readonly newPort: number | null;
  /** The answer if nothing is to be done. */
  readonly unchanged: ProtectPlan;
  /** The server that must carry it out; null if it merely repeats the first order. */
  readonly source: string | null;
  readonly states: readonly ServerState[];
}

export interface PlannedExtension {
  readonly plan: ProtectPlan;
  /** Null if nothing is to be done. */
  readonly work: { readonly extension: Extension; readonly equaliser: Equaliser | null } | null;
}

const unequalJobs = ['HF-RISK-130', 'HF-RISK-136'];

const notNow = (module: string, reason: string) =>
  new HoldfastError('HF-PROTECT-065', { module, reason });

const areWithin = (paths: readonly string[] | undefined, folders: readonly string[]): boolean =>
  (paths ?? []).every((path) => isWithin(meantBy(path), folders));

/** Returns the directories of a module that lie within the new ones. */
const innerOf = ({ installed }: Repetition, { directories }: Application): string[] =>
  installed.dirs.filter((dir) => directories.some(({ path }) => isWithin(dir, [path])));

/** Returns null if the order is for a new module. Throws HF-PROTECT-011, -024, -061, -065. */
export async function repetitionOf(team: Team, order: ProtectOrder): Promise<Repetition | null> {
  // A guest has addresses of its own.
  const hasVips = order.vips.length > 0 || order.vm !== undefined;
  const means = (record: ProtectRecord, word = ''): boolean =>
    hasUnit(record, word) || (!hasVips && word === record.plan.module);
  const records = await team.local.records();
  const words = [...order.units, ...(hasVips ? [] : [order.module])];
  const [record] = words.flatMap((word) => records.filter((one) => means(one, word)));
  if (record === undefined && hasVips) return null;
  if (record === undefined)
    throw new HoldfastError('HF-PROTECT-061', { units: order.units.join(' ') });
  const { module, mode, servers } = record.plan;
  const installed = (await team.local.modules()).find(({ name }) => name === module);
  // All that cannot be added must be as it is.
  const vips = hasVips ? order.vips : (installed?.vips ?? []);
  const fixed = {
    ...order,
    vips,
    units: record.names.slice(0, 1),
    dirs: [],
    ignore: [],
    port: undefined,
  };
  const unchanged = await existingPlan(team, fixed);
  if (unchanged === null || installed === undefined)
    throw new HoldfastError('HF-PROTECT-024', { module });
  if (mode === 'farm' && order.dirs?.length)
    throw wrongValue('--dir', 'an option for a farm, which replicates nothing');
  const units = order.units.filter((unit) => !means(record, unit));
  const xml = (await team.agent.storedConfig(module)).inForce ?? '';
  // Without a TCP port to check, the first order may have named any port of the application.
  const main = mainPortsOf(installed);
  const ports = main.length > 0 ? main : record.plan.ports.map(({ port }) => port);
  const newPort = order.port === undefined || ports.includes(order.port) ? null : order.port;
  const found = { record, installed, xml, unchanged, newPort, order: { ...order, vips, units } };
  const isKnown =
    units.length === 0 &&
    newPort === null &&
    areWithin(order.dirs, installed.dirs) &&
    areWithin(order.ignore, installed.ignored);
  if (hasVips && isKnown) return { ...found, source: null, states: [] };
  const states = await Promise.all(
    servers.map((node) => ask(team, node, { step: 'state', module })),
  );
  if (states.some((one) => one.isExtending)) throw notNow(module, 'another change is under way');
  const stranger = states.find((one) => one.record?.id !== record.id);
  if (stranger !== undefined) throw notNow(module, `${stranger.node} does not have it`);
  const older = states.find((one) => one.isExtending === undefined);
  if (older !== undefined) throw notNow(module, `${older.node} needs an update of Holdfast`);
  const source =
    mode === 'farm'
      ? team.agent.node
      : states.find(({ status }) => isAutomaticPrimary(status))?.node;
  if (source === undefined) throw notNow(module, 'it has no primary');
  return { ...found, source, states };
}

async function presentOf({ record, installed }: Repetition): Promise<Present> {
  const { mode, users, preset } = record.plan;
  return {
    ...{ ...installed, mode, users },
    presets: preset === null ? [] : await readPresets(preset.split(', ')),
    seeksName: record.jobs?.seeksName ?? preset === null,
  };
}

/** Returns the files of the presets, if there are new ones. Those that the user has edited stay. */
async function scriptsFor({ local }: Team, present: Present, { presets }: Application) {
  if (presets.length === 0) return {};
  const read = (path: string) => local.script(present.name, path.replace(/^bin\//, ''));
  const sums = await read(checksumsFile);
  const scripts: Record<string, string> = {};
  const all = await presetFiles([...present.presets, ...presets], true);
  for (const [path, text] of Object.entries(all)) {
    const own = await read(path);
    if (own === '' || own === sums || sums.includes(checksumOf(own))) scripts[path] = text;
  }
  return scripts;
}

/** Asks the servers what they lack for the additions, and what `sync` would do about it. */
async function examine(team: Team, again: Repetition, app: Application) {
  const { record, order } = again;
  const { module, servers, vips } = record.plan;
  if (app.units.length + app.directories.length + app.compared.length === 0)
    return { equaliser: null, folders: [], notes: [], errors: [] };
  const others = servers.filter((node) => node !== team.agent.node);
  const { here, step, surveys } = await surveyAll(team, app, others, undefined);
  const install = order.install === true;
  const equaliser = await Equaliser.plan(team, { module, app, here, step, install }, others);
  const expected = surveys.map((one) => equaliser.expected(one));
  const open = app.mode === 'farm' ? app.ports.filter((one) => mayAnswerAt(one, vips)) : [];
  return {
    equaliser,
    folders: here.places.flatMap(({ folders }) => folders),
    notes: [
      ...surveys.flatMap((one) => equaliser.notesOn(one)),
      ...open.map((one) => `The farm needs a <rule> if clients are to reach ${placesText([one])}.`),
    ],
    errors: [
      ...expected.flatMap((one) => obstaclesOn(app, here, one)),
      ...compareFindings(expected).obstacles,
      ...(innerOf(again, app).length > 0 ? surveys : [])
        .filter(({ widens }) => widens !== true)
        .map(({ node }) => notNow(module, `${node} needs an update of Holdfast`)),
      ...surveys.flatMap((one) =>
        watchesOn(one).map((name) =>
          notNow(module, `${one.node} needs \`holdfast unwatch ${name}\` first`),
        ),
      ),
    ],
  };
}

async function obstaclesOf(
  { agent }: Team,
  { states, installed }: Repetition,
  app: Application,
  { restarts, dirs, inner: [inner] = [], assignment: { plan } }: Extension,
) {
  const { module, mode, xml } = plan;
  const stored = await agent.storedConfig(module);
  const late = states.find(
    ({ status }) => status?.readiness !== 'Ready' || status.state === 'ALONE',
  );
  const reasons = [
    stored.xml !== stored.inForce && 'its userconfig.xml has edits that are not applied',
    restarts && mode === 'mirror' && late !== undefined && 'both servers must be ready for that',
    restarts && mode === 'farm' && 'this unit would need a restart of the whole farm',
    ...[...app.everywhere, ...(app.volumes ?? [])].map((one) => `${one} needs a module of its own`),
    ...installed.volumes
      .filter(({ dir, store }) => isWithin(dir, dirs) || isWithin(store, dirs))
      .map(({ dir }) => `a replicated directory cannot contain the volume ${dir}`),
  ];
  const errors = [
    ...reasons.flatMap((reason) => (reason === false ? [] : notNow(module, reason))),
    ...app.tenants.map((one) => new HoldfastError('HF-PROTECT-018', one)),
    ...(inner !== undefined && elementsIn(spell(xml), 'notreplicated').length > 0
      ? [new HoldfastError('HF-PROTECT-064', { dir: dirs.join(', '), inner, module })]
      : []),
    ...(app.doubts ?? []).map(
      (one) => new HoldfastError('HF-PROTECT-010', { ...one, node: agent.node }),
    ),
  ];
  const review = await agent.reviewConfig(module, xml);
  // That it needs a stop is part of the plan.
  const faults = review.errors.filter(({ code }) => code !== 'HF-AGENT-006');
  return [...errors.map((one) => one.toRecord()), ...faults];
}

function stepsOf({ assignment, units, dirs, restarts }: Extension, node: string): string[] {
  const others = assignment.plan.servers.filter((one) => one !== node).join(', ');
  return [
    ...units.map((unit) => `Disable ${unit} on all servers, so that only the module starts it.`),
    ...(restarts ? [`Stop the module on ${others}, and restart the application on ${node}.`] : []),
    ...dirs.map(
      (dir) =>
        `Move the files of ${others} in ${dir} to its quarantine, and copy those of ${node}.`,
    ),
  ];
}

async function assignmentOf(
  again: Repetition,
  app: Application,
  plan: Pick<ProtectPlan, 'xml' | 'ack' | 'checks' | 'ports' | 'client'>,
  folders: Assignment['folders'],
): Promise<Assignment> {
  const { record, installed, order } = again;
  const { directories, preset, users } = record.plan;
  const serving = joinedStates(record.serving, await statesOf(app.units));
  const units = [...installed.units, ...app.units];
  const skipped = app.presets.flatMap((one) => one.notReplicated ?? []);
  return {
    ...Assignment.parse(record),
    serving,
    names: unique([...record.names, ...order.units, ...app.named]),
    folders: [...record.folders, ...folders],
    notReplicated: unique([
      ...record.notReplicated,
      ...skipped.filter((one) => !one.includes('/')),
    ]),
    keptLinks: await linksToKeep(unique([...units, ...serving.enabled])),
    jobs: app.attachments?.scope ?? (record.jobs && { ...record.jobs, ignored: app.ignored }),
    plan: {
      ...{ ...record.plan, ...plan, units },
      users: unique([...users, ...app.users]),
      ports: [...plan.ports, ...app.ports],
      preset: [preset ?? [], app.presets.map(({ name }) => name)].flat().join(', ') || null,
      directories: [
        ...directories.filter(({ path }) => !innerOf(again, app).includes(path)),
        ...app.directories.map(({ path, source }) => ({ path, source })),
      ],
    },
  };
}

/** Returns the new userconfig.xml, and what else follows from the additions for the module itself. */
async function configure(
  team: Team,
  again: Repetition,
  app: Application,
  guests: readonly string[],
  port: Awaited<ReturnType<typeof planPort>>,
) {
  const { record, installed } = again;
  const { gate, monitors, refusals } = await chooseChecks(app, await team.agent.processes());
  const checks = [...(gate === null ? [] : [gate]), ...monitors];
  const dirs = app.directories.map(({ path }) => path);
  const ignored = app.ignored.filter((path) => !isWithin(path, installed.ignored));
  // An `ack` that the user has chosen stays, and so does that of a directory which is only widened.
  const isOurs = installed.ack === record.plan.ack;
  const hasNew = dirs.some((dir) => !installed.dirs.some((one) => isWithin(one, [dir])));
  const isStrict = hasNew && isOurs && (app.ack === 'strict' || installed.ack === null);
  const xml = extendedXml(port.changed.xml, {
    ...{ dirs, ignored, isStrict, compared: app.compared },
    notReplicated: app.presets.flatMap((one) => one.notReplicated ?? []),
    units: { first: guests, last: app.units.filter((unit) => !guests.includes(unit)) },
    monitors: [
      ...monitorsXml(checks),
      ...app.onDemand.flatMap((unit) => unitMonitorXml(unit, 'prim')),
    ],
  });
  const steps = [
    ...port.steps,
    ...ignored.map(
      (path) =>
        `Ignore ${path}${isWithin(path, installed.dirs) ? ', which is still replicated' : ''}.`,
    ),
    ...app.compared.map(keepEqual),
    ...(isStrict && installed.ack === 'fsync'
      ? ['Let every write wait for the other server.']
      : []),
  ];
  const texts = [...port.changed.checks, ...checks.map(checkText)];
  const ack = isStrict ? ('strict' as const) : record.plan.ack;
  return { steps, refusals, plan: { ...port.changed, xml, ack, checks: texts } };
}

export async function planExtension(team: Team, again: Repetition): Promise<PlannedExtension> {
  const { agent } = team;
  const { record, installed, order } = again;
  const nothing = { plan: again.unchanged, work: null };
  if (again.source === null) return nothing;
  const { module } = record.plan;
  if (again.source !== agent.node) throw notNow(module, 'it has just moved');
  const present = await presentOf(again);
  const port = await planPort(team, again, present.presets);
  const question = { order, present, services: await agent.processes() };
  const found = await inSubprocess<typeof findAdditions>('additions', question, surveyMs);
  const covered = [...installed.compared, ...installed.dirs];
  const app = {
    ...found.app,
    compared: found.app.compared.filter((path) => !isWithin(path, covered)),
  };
  const configured = await configure(team, again, app, found.guests, port);
  const { equaliser, ...examined } = await examine(team, again, app);
  const assignment = await assignmentOf(again, app, configured.plan, examined.folders);
  const files = [...filesOf(app.presets, app.units, order.vips), ...filesFor(module, app)].filter(
    ({ path, text }) => record.files.every((one) => one.path !== path) || textOf(path) !== text,
  );
  const dirs = app.directories.map(({ path }) => path);
  const replacesJobs =
    !order.ignore?.length &&
    again.newPort === null &&
    (agent.protection?.risks(module).risks ?? []).some(({ reason }) =>
      unequalJobs.includes(reason.code),
    );
  const [heartbeat] = elementsIn(spell(again.xml), 'heartbeat');
  const extension: Extension = {
    ...{ id: randomUUID(), assignment, files, dirs, replacesJobs },
    ...{
      units: app.units,
      inner: innerOf(again, app),
      position: installed.dirs.length,
      lan: heartbeat ? nameIn(heartbeat) : '',
    },
    moduleFiles: { ...(await scriptsFor(team, present, app)), [userconfig]: configured.plan.xml },
    restarts: dirs.length > 0 || files.some(({ path }) => !isBootMask(path)),
  };
  const attachments = describeAttachments(module, app);
  const isSame =
    configured.plan.xml === again.xml && isDeepStrictEqual(assignment.jobs, record.jobs);
  if (isSame && !replacesJobs && files.length + attachments.obstacles.length === 0) return nothing;
  const errors = [...configured.refusals, ...examined.errors, ...attachments.obstacles];
  const plan = {
    ...assignment.plan,
    steps: [
      ...(equaliser?.changes ?? []),
      ...configured.steps,
      ...attachments.steps,
      ...filesOf(app.presets, app.units).map(({ path }) => `Write ${path}.`),
      ...stepsOf(extension, agent.node),
    ],
    notes: [
      ...port.notes,
      ...app.presets.flatMap(({ notes = [] }) => notes),
      ...(app.notes ?? []),
      ...attachments.notes,
      ...examined.notes,
    ],
    obstacles: [
      ...errors.map((one) => one.toRecord()),
      ...(equaliser?.obstacles ?? []),
      ...(await obstaclesOf(team, again, app, extension)),
    ],
  };
  return { plan, work: { extension, equaliser } };
}

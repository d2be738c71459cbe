/** Works out how an application would be protected, and what stands in the way. It changes nothing. */
import { randomUUID } from 'node:crypto';
import { isWithin } from '../machine/places.ts';
import { checkText, moduleName } from '../agent/templates/service-module.ts';
import { onEach, serverOf } from '../cluster/modules/cluster-modules.ts';
import { isProxied, parseArrival, withArrival } from '../config/arrival-option.ts';
import { networkChoices } from '../config/form.ts';
import { hasArbiter } from '../config/heart.ts';
import type { ClusterConfig } from '../config/model.ts';
import { nearest } from '../config/reach.ts';
import { bytesText, parseAddress } from '../config/values.ts';
import type { Volume } from '../config/volumes.ts';
import type { RunningService } from '../contract/agent.ts';
import { clientCommand, type ProtectOrder, type ProtectPlan } from '../contract/protect.ts';
import { type ErrorRecord, HoldfastError } from '../errors.ts';
import { guestPreset } from '../guest/names.ts';
import { checkModuleName } from '../module/name.ts';
import type { VolumePlace } from '../native/volume.ts';
import { inSubprocess } from '../system/subprocess.ts';
import { safeTarget } from '../system/safe-path.ts';
import { arrivalNotes, arrivalObstacles } from './arrival.ts';
import { besideOlder, describeAttachments } from './attachments.ts';
import { commandFile, commandScript } from './checks-xml.ts';
import { chooseChecks, parseHealth } from './checks.ts';
import { unique } from './commands.ts';
import { meantBy } from './directories.ts';
import { type Application, type discover, wrongValue } from './discover.ts';
import { rehearsalSteps } from './first-rehearsal.ts';
import { chooseDelivery } from './flood-trial.ts';
import { type ServerSurvey, surveyMs } from './local-server.ts';
import {
  type Design,
  hasDynamicPorts,
  isObserved,
  moduleXml,
  type Ready,
  rewritablePorts,
  wildcardUdpPorts,
} from './design.ts';
import { Equaliser } from './equalise.ts';
import { describeGuest, withAnswers, withGuestUnit } from './guest-plan.ts';
import { doubts, obstaclesOn } from './obstacles.ts';
import {
  isFixed,
  isWildcard,
  loopbackOf,
  mayAnswerAt,
  ownAddresses,
  placesText,
  servedPorts,
} from './ports.ts';
import { filesOf } from './preset-files.ts';
import { compareFindings, remedyFor } from './preset-findings.ts';
import type { Folder, ProtectRecord } from './record.ts';
import { ask, type Team } from './servers.ts';
import {
  parseVolumeSize,
  placeVolumes,
  volumeObstacles,
  volumeSteps,
  withVolumes,
} from './volume-plan.ts';

export interface Planned {
  readonly plan: ProtectPlan;
  readonly design: Design;
  readonly folders: Folder[];
  readonly equaliser?: Equaliser;
  /** The size of the first copy. */
  readonly bytes?: number;
}

const wordsIn = (texts: readonly string[]): string[] =>
  unique(texts.flatMap((text) => text.match(/[^\s,;]+/g) ?? []));
const isSameSet = (a: readonly string[], b: readonly string[]): boolean =>
  a.toSorted().join() === b.toSorted().join();
const plain = (unit: string): string =>
  unit
    .trim()
    .toLowerCase()
    .replace(/\.service$/, '');

export const hasUnit = ({ names, plan }: ProtectRecord, unit: string): boolean =>
  [...names, ...plan.units].map(plain).includes(plain(unit));

/** Accepts an order as people write it. Throws HF-PROTECT-006. */
export function tidied(given: ProtectOrder, cluster: ClusterConfig, node: string): ProtectOrder {
  const order = given.vm === undefined ? given : withGuestUnit(given);
  if (order.module !== undefined) checkModuleName(order.module);
  if (order.arrival !== undefined) parseArrival(order.arrival);
  if (order.farm === true && order.dirs?.length)
    throw wrongValue('--dir', 'an option for a farm, which replicates nothing');
  const { volumes = [], volumeSize } = order;
  if (order.farm === true && volumes.length > 0)
    throw wrongValue('--volume', 'an option for a farm, which replicates nothing');
  if (volumeSize !== undefined && parseVolumeSize(volumeSize) === null)
    throw wrongValue(volumeSize, 'a size from 64M to 16000G, such as 20G');
  const units = wordsIn(order.units);
  const wrong = units.length === 0 ? '' : units.find((unit) => !/^\w[\w:.@\\-]*$/.test(unit));
  if (wrong !== undefined) throw wrongValue(wrong, 'the name of a systemd unit');
  const vips = wordsIn(order.vips).map((text) => {
    const address = parseAddress(text.replace(/\/\d+$/, ''));
    if (address === null) throw wrongValue(text, 'an IP address');
    return address.text;
  });
  if (vips.length === 0 && order.vips.length > 0) throw wrongValue('', 'an IP address');
  const known = cluster.nodes.map(({ name }) => name);
  const named = wordsIn(order.servers ?? []).map((text) => {
    const name = known.find((one) => one.toLowerCase() === text.toLowerCase());
    if (name === undefined) throw wrongValue(text, `one of the servers ${known.join(', ')}`);
    return name;
  });
  const servers = named.length === 0 ? undefined : unique([node, ...named]);
  const health = order.health?.trim();
  const request = health === undefined ? undefined : parseHealth(health);
  if (request === null)
    throw wrongValue(health ?? '', 'a path such as /health, or an HTTP URL without a user');
  const check = order.check?.replaceAll('\r\n', '\n').trim();
  if (check === '') throw wrongValue('', 'a command for --check');
  if (check !== undefined && health !== undefined)
    throw wrongValue('--check', 'possible together with --health');
  return {
    ...order,
    ...(volumes.length > 0 && { dirs: unique([...volumes, ...(order.dirs ?? [])]) }),
    health,
    check,
    port: order.vm === undefined ? (order.port ?? request?.port) : undefined,
    units,
    vips: unique(vips),
    servers,
    preset: order.preset?.trim().toLowerCase(),
  };
}

/** Returns the plan of the module that already does what is ordered, or null. Throws HF-PROTECT-011, -024. */
export async function existingPlan(
  { agent, local }: Team,
  order: ProtectOrder,
): Promise<ProtectPlan | null> {
  const record = (await local.records()).find((one) =>
    order.units.some((unit) => hasUnit(one, unit)),
  );
  if (record === undefined) return null;
  const { module, mode, servers } = record.plan;
  const installed = (await local.modules()).find(({ name }) => name === module);
  if (!record.isDone || record.ending !== null || installed === undefined)
    throw new HoldfastError('HF-PROTECT-024', { module });
  const dirs = (order.dirs ?? []).map(safeTarget);
  const ignored = (order.ignore ?? []).map(meantBy);
  const { timing, readyPort, readyPath } = installed;
  const script = readyPath === commandFile ? await local.script(module, commandFile) : null;
  const xml = (await agent.storedConfig(module)).inForce ?? '';
  const isAsOrdered = (dir: string) => (one: Volume) =>
    one.dir === meantBy(dir) && (parseVolumeSize(order.volumeSize ?? '') ?? 0) <= one.bytes;
  const volumes = order.volumes?.length ? order.volumes : installed.volumes.map(({ dir }) => dir);
  const { GUEST_CHECK, GUEST_HEALTH } = installed.vars;
  const hasSameCheck =
    order.vm === undefined
      ? (order.check === undefined || commandScript(order.check) === script) &&
        (order.health === undefined || parseHealth(order.health)?.path === readyPath)
      : (order.check ?? GUEST_CHECK) === GUEST_CHECK &&
        (order.health ?? GUEST_HEALTH) === GUEST_HEALTH;
  const isSame =
    hasSameCheck &&
    (order.volumeSize === undefined || volumes.length > 0) &&
    withArrival(xml, order.arrival) === xml &&
    ignored.every((path) => isWithin(path, installed.ignored)) &&
    (timing === null || (order.timing ?? timing) === timing) &&
    (readyPort === null || (order.port ?? readyPort) === readyPort) &&
    (order.preset === undefined || order.preset === (record.plan.preset ?? 'none')) &&
    order.units.every((unit) => hasUnit(record, unit)) &&
    dirs.every((dir) => isWithin(dir, installed.dirs)) &&
    volumes.every((dir) => installed.volumes.some(isAsOrdered(dir))) &&
    isSameSet(order.vips, installed.vips) &&
    isSameSet(order.servers ?? servers, servers) &&
    (order.module ?? module) === module &&
    (order.farm === undefined || order.farm === (mode === 'farm'));
  if (isSame) return { ...record.plan, exists: true, steps: [], notes: [] };
  const unit = order.units.find((one) => hasUnit(record, one)) ?? '';
  throw new HoldfastError('HF-PROTECT-011', { unit, module, node: agent.node });
}

function readyOf(
  app: Application,
  served: Design['served'],
  given: number | undefined,
): Ready | null {
  const named = app.ports.filter(({ port }) => port === given);
  const lasting = app.presets.some((one) => one.portsChange) ? [] : served.filter(isFixed);
  const choice = named.length > 0 ? named : lasting;
  const found = choice.find(({ protocol }) => protocol === 'tcp') ?? choice[0];
  if (found === undefined) return null;
  const { port, protocol } = found;
  const addr = loopbackOf(found);
  if (protocol === 'tcp' && addr !== undefined) return { addr, port };
  // UDP has no connection to try, and the virtual IP is closed until the check succeeds.
  return {
    exec: `ss -Hln --${protocol} 'sport = :${port}' | grep -q . || { echo 'nothing listens on port ${port}'; exit 1; }`,
  };
}

const mainPortOf = ({ ready }: Design): number | undefined =>
  ready !== null && 'port' in ready ? ready.port : undefined;

/** A farm finds only the devices of the cluster's networks by itself. Returns the name of any other, or an empty text. */
function deviceFor(vip: string, { lans }: ClusterConfig): string {
  const own = ownAddresses();
  const name = nearest(own, vip)?.device ?? '';
  const inCluster = lans.flatMap(({ nodes }) => nodes.map(({ laddr }) => laddr));
  return own.some(({ device, addr }) => device === name && inCluster.includes(addr)) ? '' : name;
}

export function designOf(
  found: Application,
  order: ProtectOrder,
  cluster: ClusterConfig,
  node: string,
): Design {
  const { vips, arrival, port, timing = 'default' } = order;
  const { mode } = found;
  const servers = order.servers ?? unique([node, ...cluster.nodes.map(({ name }) => name)]);
  if (servers.length < 2 || (mode === 'mirror' && servers.length > 2)) {
    const count = mode === 'mirror' ? 'two' : 'at least two';
    throw new HoldfastError('HF-PROTECT-004', { mode, count, servers: servers.join(', ') });
  }
  // The port of a stopped unit, or one that the kernel serves, cannot be found.
  const isNew = port !== undefined && found.ports.every((one) => one.port !== port);
  if (isNew && found.ports.length > 0 && found.stopped.length + found.presets.length === 0) {
    throw wrongValue(
      port,
      `a port of the application, which listens on ${placesText(found.ports)}`,
    );
  }
  const app: Application = isNew
    ? { ...found, ports: [...found.ports, { protocol: 'tcp', port, addrs: ['0.0.0.0'] }] }
    : found;
  if (mode === 'farm' && app.ports.length === 0)
    throw wrongValue(
      app.named.join(' '),
      'listening on any port, so a farm would have nothing to balance',
    );
  const ids = cluster.nodes.filter(({ name }) => servers.includes(name)).map(({ id }) => id);
  const common = cluster.lans.filter(({ nodes }) =>
    ids.every((id) => nodes.some((one) => one.node === id)),
  );
  // A proxy connects to each server's own address, which a shared configuration cannot name.
  const served = isProxied(arrival)
    ? app.ports.filter(({ addrs }) => addrs.some(isWildcard))
    : servedPorts(app.ports, vips);
  const lans = networkChoices({ ...cluster, lans: common });
  const devices = vips.map((vip) => deviceFor(vip, cluster));
  const ready = readyOf(app, served, port);
  return { app, vips, arrival, devices, servers, timing, served, lans, ready };
}

export function obstaclesOf(
  { app: { mode, ports, tenants }, served }: Design,
  cluster: ClusterConfig,
): HoldfastError[] {
  return [
    ...(mode === 'mirror' && !hasArbiter(cluster) ? [new HoldfastError('HF-PROTECT-005')] : []),
    ...(ports.length > 0 && served.length === 0
      ? [new HoldfastError('HF-PROTECT-008', { places: placesText(ports) })]
      : []),
    ...tenants.map((one) => new HoldfastError('HF-PROTECT-018', one)),
  ];
}

export const watchesOn = ({ modules, names }: ServerSurvey): string[] =>
  modules
    .filter(({ isWatch, units }) => isWatch && units.some((unit) => names.includes(unit)))
    .map(({ name }) => name);

const bytesOf = ([here]: readonly ServerSurvey[]): number =>
  here?.places.reduce((sum, place) => sum + place.bytes, 0) ?? 0;

function stepsOf({ app, servers }: Design, surveys: readonly ServerSurvey[]): string[] {
  const [first, second] = servers;
  const units = app.guest ? '' : app.units.join(', ');
  const bytes = bytesOf(surveys);
  const restart =
    app.mode === 'farm'
      ? `Restart the application under the module on each server, ${first} last.`
      : `Restart the application under the module on ${first}, and stop it on ${second}.`;
  return [
    ...surveys.flatMap((one) =>
      watchesOn(one).map(
        (name) => `Remove the module ${name}, which only watches it on ${one.node}.`,
      ),
    ),
    ...filesOf(app.presets, app.units, [], app.guest).map(
      ({ path, unless }) =>
        `Write ${path}${unless === undefined ? '' : ', unless that setting has been made'}.`,
    ),
    ...volumeSteps(app.directories),
    ...(app.guest ? describeGuest(app.guest, servers).steps : []),
    ...app.everywhere.map((unit) => `Enable and restart ${unit} on both servers.`),
    ...(units === ''
      ? []
      : [
          `Disable ${units} on ${servers.join(', ')}, so that only the module starts the application.`,
          restart,
        ]),
    ...(app.directories.length === 0
      ? []
      : [
          `Move the files of ${second} in these directories to its quarantine, and copy ${bytes > 0 ? bytesText(bytes) : 'the data'} from ${first}.`,
        ]),
  ];
}

function notesOf({ app, served, vips, arrival, ready, checks, command }: Design): string[] {
  const hidden = app.ports.filter((port) => !served.includes(port));
  const isBare = app.mode === 'mirror' && app.directories.length + app.everywhere.length === 0;
  return [
    ...app.presets.flatMap(({ mode = app.mode, notes = [] }) => (mode === app.mode ? notes : [])),
    ...(app.notes ?? []),
    ...app.stopped.map(
      (unit) =>
        `${unit} does not run now, so its open files are unknown. The module will start it.`,
    ),
    ...app.unshared.map((dir) => `Each server of the farm keeps its own ${dir}.`),
    ...(isBare
      ? [
          'No state directory was found, so nothing is replicated. If the application stores data, name its directories and volumes with --dir. Otherwise, the module is at risk until you confirm that.',
        ]
      : []),
    ...(app.hasUnknown && app.directories.length > 0
      ? [
          'If the application confirms data before it writes it to a file, a crash loses that data. A swap does not show this, so test a power cut.',
        ]
      : []),
    ...(app.directories.some(({ volume }) => volume)
      ? [
          'On a volume, a crash loses what the application has not synced within about the last second.',
        ]
      : []),
    ...(hidden.length > 0 && served.length > 0
      ? [`The virtual IP does not lead to ${placesText(hidden)}.`]
      : []),
    ...(isProxied(arrival) ? [] : bindingNotes(served, vips)),
    ...(ready === null && !checks?.gate && !command
      ? ['No port is checked, only the units. --port names one.']
      : []),
  ];
}

function bindingNotes(served: Design['served'], vips: readonly string[]): string[] {
  if (served.length > 0 && !served.some((one) => mayAnswerAt(one, vips))) {
    return [
      `The application listens on ${placesText(served)}. Unless it also takes the virtual IP when it starts, everything is undone.`,
    ];
  }
  const deaf = vips.filter(
    (vip) => served.length > 0 && !served.some((one) => mayAnswerAt(one, [vip])),
  );
  return deaf.map(
    (vip) =>
      `Clients of ${vip} will be refused: the application listens only on ${placesText(served)}.`,
  );
}

function replyNotes(design: Design): string[] {
  const rewritable = rewritablePorts(design);
  const loose = wildcardUdpPorts(design).filter(
    (one) => !design.rewritesReplies || !rewritable.includes(one),
  );
  if (loose.length === 0) return [];
  const remedy = loose.some((one) => rewritable.includes(one))
    ? 'First install nftables and this version of Holdfast on both servers, or bind it to the virtual IP.'
    : 'Try it, and if so, bind it to the virtual IP.';
  return [
    `A UDP service on ${placesText(loose)} may reply from the server's own address, which clients ignore. ${remedy}`,
  ];
}

function laterPortNotes(design: Design): string[] {
  if (design.app.mode !== 'farm') return [];
  return [
    hasDynamicPorts(design)
      ? 'TCP ports from 1024 up that are opened later at the virtual IP itself, as for passive FTP, work too. Other ports need a <rule>.'
      : 'Only the ports that listen now are balanced. Other ports need a <rule>.',
  ];
}

/** Asks a server what it would say about the module, and whether its addresses are free. */
async function review(team: Team, node: string, module: string, xml: string) {
  const server = serverOf(team, node);
  const { errors, warnings } = await server.reviewConfig(module, xml, true);
  const { prerequisites } = await server.prerequisites(module, { template: null, xml }, false);
  const lacks = prerequisites
    .filter(({ state }) => state === 'missing')
    .map(({ text, command }) => {
      const remedy = remedyFor(command);
      return new HoldfastError('HF-PROTECT-010', { node, problem: text, remedy }).toRecord();
    });
  // A module would take an address that a server has for itself away from it.
  const isGrave = ({ code }: ErrorRecord): boolean => code === 'HF-CONFIG-140';
  return {
    obstacles: [...errors, ...warnings.filter(isGrave), ...lacks].map(
      ({ code, message, hint }) => ({ code, message, hint }),
    ),
    notes: warnings.filter((one) => !isGrave(one)).map(({ message }) => `On ${node}, ${message}.`),
  };
}

/** Adds the checks to a design. `older` are the servers that may not know those kinds yet. */
async function withChecks(
  design: Design,
  { port, health, check: command }: ProtectOrder,
  services: readonly RunningService[],
  older: readonly string[],
) {
  if (design.app.guest !== undefined) {
    const gate = { kind: 'script', preset: guestPreset } as const;
    const checks = { isPartial: false, gate, monitors: [] };
    return { design: { ...design, checks }, refusals: [], notes: [] };
  }
  const wish = health === undefined ? null : parseHealth(health);
  const { gate, monitors, refusals, unchecked } = await chooseChecks(
    {
      ...design.app,
      port,
      command,
      mainPort: mainPortOf(design),
      ...(wish && { health: { ...wish, port } }),
    },
    services,
  );
  const isPartial = older.length > 0;
  if (isPartial && (health ?? command) !== undefined) {
    const option = command === undefined ? '--health' : '--check';
    refusals.push(wrongValue(option, `known to ${older.join(', ')}, which needs an update`));
  }
  const checks = isPartial
    ? { isPartial, gate: gate?.kind === 'script' ? gate : null, monitors: [] }
    : { isPartial, gate, monitors };
  const notes = [
    ...unchecked.map(
      (unit) =>
        `${unit} answers no known request, so it could hang unnoticed. --health names a page, and --check a command.`,
    ),
    ...older.map(
      (node) =>
        `${node} has an earlier version, so a hung application may go unnoticed until you update it and run \`holdfast module update\`.`,
    ),
  ];
  return { design: { ...design, checks, command }, refusals, notes };
}

function checksOf(design: Design): string[] {
  const { gate = null, monitors = [] } = design.checks ?? {};
  if (design.command !== undefined)
    return [`the command ${design.command}`, ...monitors.map(checkText)];
  const port = mainPortOf(design);
  const plainGate = port === undefined ? [] : [{ kind: 'tcp', port, addr: null } as const];
  return [...(gate === null ? plainGate : [gate]), ...monitors].map(checkText);
}

export async function surveyAll(
  team: Team,
  app: Application,
  others: readonly string[],
  port: number | undefined,
  volumes: readonly VolumePlace[] = [],
) {
  const { units, directories, needed, compared, ignored } = app;
  const question = {
    // The unit of a guest does not exist yet.
    ...(app.guest
      ? { units: [], presets: [], guest: app.guest.surveyed }
      : { units: [...units, ...app.everywhere], presets: app.presets.map(({ name }) => name) }),
    port,
    directories,
    ...(volumes.length > 0 && { volumes }),
    needed,
    compared,
    ignored,
    key: randomUUID(),
  };
  const here = await team.local.survey({ ...question, owners: null });
  const step = { step: 'survey', order: { ...question, owners: here.owners } } as const;
  const surveys = [here, ...(await Promise.all(others.map((node) => ask(team, node, step))))];
  return { here, step, surveys };
}

/** The sizes of an application's volumes follow from the survey. */
async function surveyNew(team: Team, order: ProtectOrder, outline: Design) {
  const { app: found, servers } = outline;
  const wanted = unique([...(found.volumes ?? []), ...(order.volumes ?? []).map(meantBy)]);
  if (order.volumeSize !== undefined && wanted.length === 0)
    throw wrongValue('--volume-size', 'possible without --volume');
  const volumes = placeVolumes(wanted, found.directories, team.agent.node);
  const surveyed = await surveyAll(team, found, servers.slice(1), mainPortOf(outline), volumes);
  const directories = withVolumes(
    found.directories,
    volumes,
    surveyed.here.places,
    order,
    found.volumes,
  );
  // `strict` would only slow a volume down.
  const ack = volumes.length > 0 && volumes.length === directories.length ? 'fsync' : found.ack;
  const guest = found.guest && withAnswers(found.guest, surveyed.surveys);
  const app: Application = { ...found, directories, ack, ...(guest && { guest }) };
  return { ...surveyed, app };
}

export async function planFor(team: Team, order: ProtectOrder): Promise<Planned> {
  const { agent } = team;
  const cluster = agent.cluster().config;
  const services = await agent.processes();
  const found = await inSubprocess<typeof discover>('discovery', { order, services }, surveyMs);
  const outline = designOf(found, order, cluster, agent.node);
  const { servers, vips } = outline;
  const port = mainPortOf(outline);
  const { app, here, step, surveys } = await surveyNew(team, order, outline);
  const { mode, units, users, ports, directories } = app;
  const presets = app.presets.map(({ name }) => name);
  const older = surveys.filter(({ findings }) => findings === undefined).map(({ node }) => node);
  const { directed, ...delivery } = await chooseDelivery(team, outline);
  const unable = surveys.filter(({ movesJobs }) => movesJobs !== true).map(({ node }) => node);
  // Nothing vouches for the replies of an unknown application, so it is at risk without nftables.
  const rewritesReplies = surveys.every(
    ({ rewritesReplies: can }) => can !== undefined && (can || app.hasUnknown),
  );
  const { design, ...checked } = await withChecks(
    { ...outline, app: besideOlder(app, unable), directed, rewritesReplies },
    order,
    services,
    older,
  );
  const installed = await namesInCluster(team);
  const watches = surveys.flatMap(watchesOn);
  const taken = installed.filter((name) => !watches.includes(name));
  const module = order.module ?? moduleName(app.named[0] ?? '', taken);
  if (taken.includes(module)) throw wrongValue(module, 'a name that no module has');
  const errors = [...obstaclesOf(design, cluster), ...arrivalObstacles(design, older, services)];
  const attachments = describeAttachments(module, design.app);
  const guest = app.guest && describeGuest(app.guest, servers);
  const xml = moduleXml(design);
  // Under the name of a module of `watch`, the draft would count as a change of that module.
  const draft = moduleName(module, installed);
  const install = order.install === true;
  const equaliser = await Equaliser.plan(
    team,
    { module, app, here, step, install },
    servers.slice(1),
  );
  const expected = surveys.map((one) => equaliser.expected(one));
  const comparison = compareFindings(expected);
  const reviews = [];
  // Servers that probe an address at the same time would take each other for its owner.
  for (const node of errors.length === 0 ? servers : [])
    reviews.push(await review(team, node, draft, xml));
  errors.push(
    ...(guest?.obstacles ?? []),
    ...expected.flatMap((one) => obstaclesOn(app, here, one)),
    ...surveys.flatMap((one) => volumeObstacles(directories, one)),
    ...(app.doubts ?? []).map(
      (one) => new HoldfastError('HF-PROTECT-010', { ...one, node: agent.node }),
    ),
    ...comparison.obstacles,
    ...checked.refusals,
    ...attachments.obstacles,
  );
  // With several presets, the main port may belong to any of them.
  const client = app.presets.length === 1 ? app.presets[0]?.client : undefined;
  const obstacles = [
    ...errors.map((one) => one.toRecord()),
    ...equaliser.obstacles,
    ...reviews.flatMap((one) => one.obstacles),
  ];
  const plan: ProtectPlan = {
    ...{ module, exists: false, mode, servers, vips, units, users, ports, xml },
    preset: presets.join(', ') || null,
    directories: directories.map(({ path, source, volume }) => ({
      path,
      source,
      ...(volume && { volume }),
    })),
    ack: directories.length === 0 ? null : app.ack,
    ...(guest && { guest: guest.planned }),
    checks: guest?.checks ?? checksOf(design),
    ...(client !== undefined && { client: clientCommand(client, vips[0] ?? '', port ?? 'PORT') }),
    steps: [
      ...equaliser.steps,
      ...attachments.steps,
      ...stepsOf(design, surveys),
      ...rehearsalSteps(design),
    ],
    notes: [
      ...arrivalNotes(design, module),
      ...(guest?.notes ?? []),
      ...notesOf(design),
      ...replyNotes({ ...design, rewritesReplies: surveys.every((one) => one.rewritesReplies) }),
      ...attachments.notes,
      ...laterPortNotes(design),
      ...(isObserved(design)
        ? [
            `From the restart on, Holdfast observes which files the application uses. \`holdfast files ${module}\` lists them.`,
          ]
        : []),
      ...delivery.notes,
      ...checked.notes,
      ...comparison.notes,
      ...surveys.flatMap((one) => equaliser.notesOn(one)),
      ...surveys.slice(1).flatMap((one) => doubts(here, one)),
      ...reviews.flatMap((one) => one.notes),
    ],
    obstacles: [...new Map(obstacles.map((one) => [one.message, one])).values()],
  };
  return {
    plan,
    design,
    equaliser,
    folders: here.places.flatMap(({ folders }) => folders),
    bytes: bytesOf(surveys),
  };
}

/** The name must be free on the other servers too, because the arbiter and the heartbeats know a module by it. */
async function namesInCluster(team: Team): Promise<string[]> {
  const answers = await onEach(team, null, (server) => server.modules());
  return answers.flatMap(({ result = [] }) => result.map(({ name }) => name));
}

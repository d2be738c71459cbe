/** The steps of `protect` in the sequence that all deployments share. */
import { setTimeout as delay } from 'node:timers/promises';
import { engineStatus } from '../native/engine-status.ts';
import { idOf } from '../agent/configuration/active-cluster.ts';
import {
  deploy,
  type Deployment,
  hasFailed,
  type Stage,
  whyNotReady,
} from '../cluster/modules/deployment.ts';
import { bytesText } from '../config/values.ts';
import { isProxied } from '../config/arrival-option.ts';
import type { ProtectProgress } from '../contract/protect.ts';
import { HoldfastError } from '../errors.ts';
import { filesFor } from './attachments.ts';
import { unique } from './commands.ts';
import { deliverJobs } from './job-courier.ts';
import { statesOf } from './local-server.ts';
import { type Design, moduleArchive } from './design.ts';
import type { Planned } from './plan.ts';
import { answersAt, openPorts, placesText, portText } from './ports.ts';
import { filesOf } from './preset-files.ts';
import { ask, type Team } from './servers.ts';
import { linksToKeep } from './unit-links.ts';
import { beginCopy, plannedVolumes } from './volume-files.ts';

export interface Attempt {
  readonly id: string;
  /** The units as the operator has named them. */
  readonly names: readonly string[];
  readonly signal: AbortSignal;
  readonly tell: (
    step: ProtectProgress['step'],
    text: string,
    copy?: ProtectProgress['copy'],
  ) => void;
}

const lookMs = 500;
const bindMs = 10_000;

export const notReady = (node: string, reason: string): HoldfastError =>
  new HoldfastError('HF-PROTECT-023', { node, reason });

/** Throws HF-PROTECT-008 if an application that binds single addresses has not taken the virtual IP. */
async function untilBound({ served, vips, arrival }: Design): Promise<void> {
  if (isProxied(arrival)) return;
  if (served.length === 0 || served.some((port) => answersAt(port, vips))) return;
  const wanted = served.map(portText);
  for (const endMs = performance.now() + bindMs; performance.now() < endMs; await delay(lookMs)) {
    if (
      (await openPorts(null)).some(
        (port) => wanted.includes(portText(port)) && answersAt(port, vips),
      )
    )
      return;
  }
  throw new HoldfastError('HF-PROTECT-008', { places: placesText(served) });
}

/** Reports the figures of the first copy. Returns whether it is under way. */
export async function copyProgress(
  team: Team,
  { plan: { module }, bytes = 0 }: Pick<Planned, 'plan' | 'bytes'>,
  to: string,
  { tell }: Attempt,
): Promise<boolean> {
  const { node, status } = await ask(team, team.agent.node, { step: 'state', module });
  if (status === null || hasFailed(status)) throw notReady(node, whyNotReady(status));
  const engine = engineStatus(status.replica?.engine);
  const { resyncSent: sentBytes, resyncLeft = 0, resyncRate: rate = 0 } = engine;
  if (sentBytes === undefined || engine.peer !== 'connected') return false;
  const isCopying = engine.peerCopy === 'resync';
  // The engine knows only the files that it has come to so far.
  const leftBytes = Math.max(resyncLeft, isCopying ? bytes - sentBytes : 0);
  const speed = rate > 0 ? `, ${bytesText(rate)}/s` : '';
  const text = `copying to ${to}: ${bytesText(sentBytes)} sent, ${bytesText(leftBytes)} to go${speed}`;
  if (isCopying || sentBytes > 0) tell('copy', text, { sentBytes, leftBytes });
  return isCopying;
}

async function install(
  team: Team,
  { plan, design, folders, equaliser }: Planned,
  attempt: Attempt,
): Promise<void> {
  const { module, servers } = plan;
  const { app, lans } = design;
  const { id, tell } = attempt;
  const serving = await statesOf(plan.units);
  const assignment = {
    ...{ id, plan, folders, everywhere: app.everywhere },
    nodes: servers.map((name) => idOf(team.agent.cluster().config, name)),
    names: [...attempt.names, ...app.named],
    serving,
    jobs: app.attachments?.scope ?? undefined,
    keptLinks: await linksToKeep(unique([...plan.units, ...serving.enabled])),
    notReplicated: app.presets
      .flatMap((one) => one.notReplicated ?? [])
      .filter((path) => !path.includes('/')),
  };
  const archive = Buffer.from(await moduleArchive(design)).toString('base64');
  const files = [
    ...filesOf(app.presets, app.units, plan.vips, app.guest),
    ...filesFor(module, app),
  ];
  await equaliser?.beforeStart(assignment, (text) => tell('prepare', text));
  for (const node of servers) {
    tell('prepare', `installing the module on ${node}`);
    await ask(team, node, { step: 'take', module, assignment, archive, files, lan: lans[0] ?? '' });
  }
  for (const node of servers.slice(1)) await deliverJobs(team, module, node);
  for (const volume of plannedVolumes(plan)) {
    tell('copy', `copying ${volume.dir} into its volume, while the application runs`);
    await beginCopy(volume, attempt.signal);
  }
}

function stageOn(node: string, team: Team, planned: Planned, attempt: Attempt): Stage {
  const { plan, design } = planned;
  const { module } = plan;
  const isHere = node === team.agent.node;
  const copies = !isHere && plan.directories.length > 0;
  return {
    nodes: [node],
    start() {
      attempt.tell(
        copies ? 'copy' : 'start',
        copies ? `copying to ${node}` : `starting on ${node}`,
      );
      return ask(team, node, { step: 'start', module });
    },
    ...(copies && { advance: () => copyProgress(team, planned, node, attempt) }),
    ...(isHere && { confirm: () => untilBound(design) }),
  };
}

/** Carries out a plan. Without `undo`, a failure is left to the caller. */
export function apply(
  team: Team,
  planned: Planned,
  attempt: Attempt,
  undo: Deployment['undo'] = async (cause) => cause,
): Promise<void> {
  const { module, servers, mode } = planned.plan;
  const secondSync: Stage = {
    nodes: mode === 'farm' ? servers : [],
    start: async () => planned.equaliser?.afterStart((text) => attempt.tell('prepare', text)),
  };
  return deploy({
    signal: attempt.signal,
    install: () => install(team, planned, attempt),
    // A farm is tried where it has no clients yet. A mirror touches the other server's files only
    // once it runs here.
    stages: async () =>
      (mode === 'farm' ? servers.toReversed() : servers).flatMap((node) => [
        stageOn(node, team, planned, attempt),
        ...(node === team.agent.node ? [secondSync] : []),
      ]),
    status: async (node) => (await ask(team, node, { step: 'state', module })).status,
    notReady,
    async commit() {
      await ask(team, team.agent.node, { step: 'commit', module });
      // A server that misses this asks for it later.
      await Promise.allSettled(
        servers.slice(1).map((node) => ask(team, node, { step: 'commit', module })),
      );
    },
    undo,
  });
}

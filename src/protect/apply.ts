/** Carries out a plan, server by server. The caller undoes it if this fails. */
import { setTimeout as delay } from 'node:timers/promises';
import { idOf } from '../agent/configuration/active-cluster.ts';
import { bytesText } from '../config/values.ts';
import type { ModuleStatus } from '../contract/agent.ts';
import type { ProtectProgress } from '../contract/protect.ts';
import { HoldfastError } from '../errors.ts';
import { statesOf } from './local-server.ts';
import { type Design, moduleArchive } from './module-files.ts';
import type { Planned } from './plan.ts';
import { answersAt, openPorts, placesText, portText } from './ports.ts';
import { filesOf } from './preset-files.ts';
import { ask, type Team } from './servers.ts';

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
const retryMs = 5000;
/** How long the application may take to answer, and the copy to begin. */
const patienceMs = 120_000;
const bindMs = 10_000;

const isReady = ({ state, readiness }: ModuleStatus): boolean =>
  readiness === 'Ready' && state !== 'WAIT';

/** Waits until the module is ready on a server. Reading and copying large directories may take any time. */
async function untilReady(
  team: Team,
  node: string,
  module: string,
  signal: AbortSignal,
  isCopying = async () => false,
): Promise<void> {
  const look = () => ask(team, node, { step: 'state', module });
  for (let sinceMs = performance.now(); ; await delay(lookMs)) {
    signal.throwIfAborted();
    // One lost answer must not cost hours of copying.
    const { status } = await look().catch(() => delay(retryMs).then(look));
    if (status !== null && isReady(status)) return;
    if ((await isCopying()) || status?.pair?.phase === 'primOpening') sinceMs = performance.now();
    if (hasFailed(status) || performance.now() - sinceMs > patienceMs) throw notReady(node, status);
  }
}

const hasFailed = (status: ModuleStatus | null): boolean =>
  status === null ||
  status.state === 'STOP' ||
  status.failure !== undefined ||
  status.pair?.copy === 'failed';

const notReady = (node: string, status: ModuleStatus | null): HoldfastError =>
  new HoldfastError('HF-PROTECT-023', {
    node,
    reason:
      status?.failure?.why ??
      (status?.why.join('; ') || `its state is ${status?.state ?? 'unknown'}`),
  });

/** Throws HF-PROTECT-008 if an application that binds single addresses has not taken the virtual IP. */
async function untilBound({ served, vips }: Design): Promise<void> {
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
async function copyProgress(
  team: Team,
  module: string,
  to: string,
  { tell }: Attempt,
): Promise<boolean> {
  const { node, status } = await ask(team, team.agent.node, { step: 'state', module });
  if (hasFailed(status)) throw notReady(node, status);
  const engine = status?.replica?.engine ?? {};
  if (engine['resync_sent'] === undefined || engine['peer'] !== 'connected') return false;
  const [sentBytes = 0, leftBytes = 0, rate = 0] = ['sent', 'left', 'rate'].map((name) =>
    Number(engine[`resync_${name}`] ?? 0),
  );
  const text = `copying to ${to}: ${bytesText(sentBytes)} sent, ${bytesText(leftBytes)} to go, ${bytesText(rate)}/s`;
  tell('copy', text, { sentBytes, leftBytes });
  return engine['peer_copy'] === 'resync';
}

export async function apply(
  team: Team,
  { plan, design, folders }: Planned,
  attempt: Attempt,
): Promise<void> {
  const { module, servers, mode } = plan;
  const { app, lans } = design;
  const { id, signal, tell } = attempt;
  const assignment = {
    ...{ id, plan, folders, everywhere: app.everywhere },
    nodes: servers.map((name) => idOf(team.agent.cluster().config, name)),
    names: [...attempt.names, ...app.named],
    serving: await statesOf(plan.units),
    notReplicated: app.presets
      .flatMap((one) => one.notReplicated ?? [])
      .filter((path) => !path.includes('/')),
  };
  const archive = Buffer.from(await moduleArchive(design)).toString('base64');
  const files = filesOf(app.presets, app.units);
  for (const node of servers) {
    tell('prepare', `installing the module on ${node}`);
    await ask(team, node, { step: 'take', module, assignment, archive, files, lan: lans[0] ?? '' });
  }
  // A farm is tried where it has no clients yet. A mirror touches the other server's files only once it runs here.
  for (const node of mode === 'farm' ? servers.toReversed() : servers) {
    signal.throwIfAborted();
    const isHere = node === team.agent.node;
    const copies = !isHere && plan.directories.length > 0;
    tell(copies ? 'copy' : 'start', copies ? `copying to ${node}` : `starting on ${node}`);
    await ask(team, node, { step: 'start', module });
    await untilReady(
      team,
      node,
      module,
      signal,
      copies ? () => copyProgress(team, module, node, attempt) : undefined,
    );
    if (isHere) await untilBound(design);
  }
  await ask(team, team.agent.node, { step: 'commit', module });
  // A server that misses this asks for it later.
  await Promise.allSettled(
    servers.slice(1).map((node) => ask(team, node, { step: 'commit', module })),
  );
}

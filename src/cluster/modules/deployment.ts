/**
 * The one sequence that brings a module into service: install it everywhere, start it stage by
 * stage, wait for evidence, and commit. After a failure, everything is undone.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { hasNotStarted } from '../../agent/hosted-module.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import { reasonsOf } from '../../messages/legacy.ts';
import { isReason } from '../../messages/reason.ts';
import { Pace } from '../../system/pace.ts';

/** Servers that start together. The next stage begins when all of them are ready. */
export interface Stage {
  readonly nodes: readonly string[];
  start(): Promise<unknown>;
  /** What counts as evidence, if it is not the readiness of the module. */
  readonly isReady?: (status: ModuleStatus) => boolean;
  /** Called while a server is not ready. Returns true during work that may take any time. */
  advance?(statuses: readonly ModuleStatus[]): Promise<boolean>;
  /** Asks for further evidence once the servers are ready. */
  confirm?(): Promise<unknown>;
}

export interface Observer {
  readonly signal?: AbortSignal;
  /** Returns null if the server does not have the module. */
  status(node: string): Promise<ModuleStatus | null>;
  notReady(node: string, reason: string): Error;
}

export interface Deployment extends Observer {
  /** Before it changes a server, it must store what the next agent needs to undo that. */
  install(): Promise<void>;
  stages(): Promise<readonly Stage[]>;
  /** From here on, nothing is undone. */
  commit(): Promise<void>;
  /** Undoes what it can, and returns the error that tells the cause and what is left. */
  undo(cause: unknown): Promise<unknown>;
}

const lookMs = 200;
const retryMs = 5000;
/** How long a server may be neither ready nor visibly at work. */
const patienceMs = 120_000;

export async function deploy(deployment: Deployment): Promise<void> {
  try {
    await deployment.install();
    for (const stage of await deployment.stages()) await runStage(deployment, stage);
    await deployment.commit();
  } catch (cause) {
    throw await deployment.undo(cause);
  }
}

const serves = ({ state, readiness, failsOpen }: ModuleStatus): boolean =>
  readiness === 'Ready' && state !== 'WAIT' && failsOpen === undefined;

export const hasFailed = (status: ModuleStatus): boolean =>
  hasNotStarted(status) || status.failure !== undefined || status.pair?.copy === 'failed';

/** Returns whether a mirror is waiting for the choice of its first primary. */
export const lacksPrimary = (status: ModuleStatus): boolean =>
  reasonsOf(status).some((one) => isReason(one, 'noPrimaryYet'));

/** The reason for a failed start ends with the last lines that the script has printed. */
export const whyNotReady = (status: ModuleStatus | null): string =>
  status?.failure?.why ??
  status?.failsOpen ??
  (status?.why.join('; ') || `its state is ${status?.state ?? 'unknown'}`);

export async function runStage(observer: Observer, stage: Stage): Promise<void> {
  const { nodes, isReady = serves } = stage;
  const look = async (node: string) => {
    const ask = () => observer.status(node);
    // One lost answer must not cost hours of copying.
    const status = await ask().catch(() => delay(retryMs).then(ask));
    if (status === null || (!isReady(status) && hasFailed(status)))
      throw observer.notReady(node, whyNotReady(status));
    return { node, status };
  };
  observer.signal?.throwIfAborted();
  await stage.start();
  const pace = new Pace(lookMs);
  for (let activeMs = performance.now(); ; await delay(pace.pauseMs)) {
    observer.signal?.throwIfAborted();
    const seen = await pace.timed(() => Promise.all(nodes.map(look)));
    const late = seen.find(({ status }) => !isReady(status));
    if (late === undefined) break;
    const isBusy = await stage.advance?.(seen.map(({ status }) => status));
    // A primary reads its directories before it serves, however large they are.
    if (isBusy === true || late.status.pair?.phase === 'primOpening') activeMs = performance.now();
    if (performance.now() - activeMs > patienceMs)
      throw observer.notReady(late.node, whyNotReady(late.status));
  }
  await stage.confirm?.();
}

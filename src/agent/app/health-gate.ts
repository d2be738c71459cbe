/** Creates the health gate of a module from its configuration. */
import { startReadyGate, type GateDeps } from '../../checkers/checker.ts';
import { systemTimers } from '../../checkers/poll.ts';
import { virtualAddrsOf } from '../../config/conflicts.ts';
import type { ModuleConfig, ReadyConfig } from '../../config/model.ts';
import type { Paths } from '../../system/paths.ts';

type SetAlert = (id: string, on: boolean, message: string) => void;

/** Starts the gate. `report` is called only when the state changes, and never after `stop`. */
export function watchReady(
  ready: ReadyConfig,
  config: ModuleConfig,
  node: string,
  { paths, alert }: { readonly paths: Paths; readonly alert: SetAlert },
  report: ReportReady,
): { stop(): void } {
  const deps: GateDeps = {
    paths,
    module: { name: config.name, node, vars: config.user?.vars ?? {} },
    state: () => (config.service.mode === 'mirror' ? 'PRIM' : 'UP'),
    timers: systemTimers,
    sharedAddrs: sharedAddrs(config),
    // In a farm, other servers can answer the clients of one that is overloaded.
    ...(config.service.mode === 'farm' && { load: null }),
    report: ({ state, reason }) => report(state === 'up', reason, state === 'init'),
    alive: (_, reason) => alert(...aliveAlert(config.name, `${config.service.mode}.ready`, reason)),
  };
  const gate = startReadyGate(ready, deps);
  return { stop: () => void gate.stop() };
}

/** Returns the alert about an application that is alive but not ready. Without a reason, it ends. */
export function aliveAlert(
  module: string,
  resource: string,
  reason: string | null,
): Parameters<SetAlert> {
  const text = `${module}: the application is alive but not ready, and is not restarted (${resource}: ${reason})`;
  return [`module.${module}.busy:${resource.replaceAll('.', ':')}`, reason !== null, text];
}

/** Returns the virtual IPs of a module that other servers have as well. */
export function sharedAddrs(config: ModuleConfig): readonly string[] {
  return config.service.mode === 'farm' ? virtualAddrsOf(config) : [];
}

/** Tries the health gate of a configuration. Returns why it fails, or null if it does not. */
export async function tryReady(
  config: ModuleConfig,
  node: string,
  paths: Paths,
): Promise<string | null> {
  const { ready } = config;
  if (ready === null) return null;
  // The gate in force runs the same script, so a bad one must be gone before that gate has counted its failures.
  for (let left = ready.kind === 'script' ? 1 : ready.failures; ; left--) {
    const why = await askOnce(ready, config, node, paths);
    if (why === null || left <= 1) return why;
  }
}

function askOnce(
  ready: ReadyConfig,
  config: ModuleConfig,
  node: string,
  paths: Paths,
): Promise<string | null> {
  const ports = { paths, alert: () => undefined };
  return new Promise((resolve) => {
    const end = (why: string | null): void => {
      clearTimeout(limit);
      gate.stop();
      resolve(why);
    };
    // On an overloaded server, the gate itself would wait for longer.
    const limit = setTimeout(end, ready.timeoutMs + 1000, 'it gives no answer');
    const gate = watchReady({ ...ready, failures: 1 }, config, node, ports, (up, why) =>
      end(up ? null : why),
    );
  });
}

/** Takes a result of the health gate. `isAlive`: the application is not up, but has asked its clients to wait. */
export type ReportReady = (up: boolean, why: string, isAlive?: boolean) => void;

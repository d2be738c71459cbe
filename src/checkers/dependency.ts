/** The check of a module that runs after or with another one. */
import type { Checker, CheckerDeps, CheckReport } from './checker.ts';

/** Tells where the modules of the cluster serve. */
export interface Whereabouts {
  servesHere(module: string): boolean;
  servesAnywhere(module: string): boolean;
  /** Calls the listener soon, and then whenever an answer may have changed. Returns the function that ends this. */
  subscribe(listener: () => void): () => void;
}

export function startDependency(
  resource: string,
  name: string,
  run: 'after' | 'with',
  deps: Pick<CheckerDeps, 'whereabouts' | 'isRunning' | 'report'>,
): Checker {
  const { whereabouts } = deps;
  const look = (): Omit<CheckReport, 'resource'> => {
    if (run === 'with') {
      return whereabouts?.servesHere(name) === true
        ? { state: 'up', reason: `${name} serves on this server` }
        : { state: 'down', reason: `${name} does not serve on this server` };
    }
    if (whereabouts?.servesAnywhere(name) === true)
      return { state: 'up', reason: `${name} serves` };
    // Unlike `down`, `init` stops nothing. Otherwise, each swap of a database would stop the whole farm in front of it.
    const state = deps.isRunning?.() === true ? 'init' : 'down';
    return { state, reason: `no server serves ${name}` };
  };
  let last = '';
  const unsubscribe = whereabouts?.subscribe(() => {
    const found = look();
    if (found.state === last) return;
    last = found.state;
    deps.report({ resource, ...found });
  });
  return { resource, set: () => false, stop: async () => unsubscribe?.() };
}

/** Adds to the answers of orders whether they have changed anything. */
import type { Agent, ModuleStatus } from '../contract/agent.ts';

export interface Changed {
  /** False if everything was already as the order wanted it. */
  readonly changed: boolean;
}

interface States {
  /** Null if the module was not installed. */
  readonly before: ModuleStatus | null;
  readonly after: ModuleStatus;
  /** True if the module has gone from one state to another in the meantime. */
  readonly hasMoved: boolean;
}

/** Carries out an order for a module, and judges its effect by the states before and after it. */
export async function withChanged<T extends ModuleStatus>(
  agent: Agent,
  module: string,
  order: () => Promise<T>,
  judge: (states: States) => boolean = ({ hasMoved }) => hasMoved,
): Promise<T & Changed> {
  const before = agent.status().modules.find(({ name }) => name === module) ?? null;
  const lastSeq = agent.events({ after: 0, limit: 1, module: null }).at(-1)?.seq ?? 0;
  const after = await order();
  // Whoever carried out the order knows this better.
  if ('changed' in after) return after as T & Changed;
  const events = agent.events({ after: lastSeq, limit: 1000, module });
  const hasMoved = events.some(({ kind }) => kind === 'transition');
  return { ...after, changed: judge({ before, after, hasMoved }) };
}

/** Returns a judge that compares one part of the module. */
export function differing(
  part: (status: ModuleStatus | null) => unknown,
): (states: States) => boolean {
  return ({ before, after }) => JSON.stringify(part(before)) !== JSON.stringify(part(after));
}

export const always = (): boolean => true;

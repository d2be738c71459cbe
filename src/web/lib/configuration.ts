/** Reads the configuration of a module from all of its servers, which may differ. */
import type { ModuleConfiguration } from '../../contract/answers/configuration.ts';
import { call, ofModule, Refusal } from './api.ts';

export interface Stored {
  readonly node: string;
  readonly config: ModuleConfiguration;
}

export interface StoredEverywhere {
  readonly all: readonly Stored[];
  /** The servers that did not answer. */
  readonly silent: readonly string[];
}

/** Rejects if no server tells its configuration. */
export async function readEverywhere(
  module: string,
  nodes: readonly string[],
): Promise<StoredEverywhere> {
  const answers = await Promise.allSettled(
    nodes.map((node) => call<ModuleConfiguration>(ofModule(node, module, '/config'))),
  );
  const all = answers.flatMap((answer, at): Stored[] => {
    const node = nodes[at];
    return answer.status === 'fulfilled' && node !== undefined
      ? [{ node, config: answer.value }]
      : [];
  });
  const failure = answers.find((answer) => answer.status === 'rejected');
  if (all.length === 0) throw failure?.reason ?? new Refusal(404, {});
  return { all, silent: nodes.filter((node) => !all.some((one) => one.node === node)) };
}

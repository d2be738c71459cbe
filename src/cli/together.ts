/** Applies changes of a module on all of its servers, or on none. */
import { serves } from '../agent/policy/condition.ts';
import type { AgentClient } from '../client/client.ts';
import { judge, type NodeAnswer } from '../cluster/modules/all-or-none.ts';
import { HoldfastError } from '../errors.ts';
import { exitCodeOf } from './exit.ts';
import { type CommonOptions, fromNodes, isSeveral, type Run, tellAnswers } from './run.ts';

export interface Steps<C, T> {
  /** The module as the user named it. */
  readonly module: string;
  /** Rejects with every error for which `apply` would be refused. Changes nothing. */
  readonly check: (client: AgentClient) => Promise<C>;
  readonly apply: (checked: C) => Promise<T>;
  /** Throws if the servers would not end up alike. */
  readonly compare?: (checked: ReadonlyMap<string, C>) => void;
  /** Whether a server can try the change on the running application. The others wait for one that does. */
  readonly canTry?: (checked: C) => Promise<boolean>;
}

export interface TogetherOptions extends CommonOptions {
  /** Continue without the servers that do not answer. */
  readonly force?: boolean;
}

/**
 * Applies a change on the servers that -H names, or on none if one of them refuses it. Servers of a
 * farm with different virtual IPs, or of a mirror with different directories, could not work
 * together. Throws HF-CLI-015.
 */
export async function onAllOrNone<C, T>(
  run: Run,
  options: TogetherOptions,
  { module, check, apply, compare, canTry }: Steps<C, T>,
  show: (value: T) => string,
): Promise<void> {
  const checked = await fromNodes(run, options, check);
  const { refusing, silent, isDivided } = judge(checked);
  if (isDivided && options.force !== true) {
    throw new HoldfastError('HF-CLI-015', { module, nodes: namesOf(silent) });
  }
  const [first] = refusing;
  if (first !== undefined) run.exitCode = exitCodeOf(first.failure?.cause);
  const willing = checked.filter(({ failure }) => failure === null);
  if (first === undefined)
    compare?.(new Map(willing.map(({ node, result }) => [node, result as C])));
  const applyOn = async (
    { node, result, failure }: NodeAnswer<C>,
    against: readonly NodeAnswer<unknown>[],
  ): Promise<NodeAnswer<T>> => {
    if (failure !== null) return { node, result: undefined, failure };
    try {
      if (against.length > 0) {
        throw new HoldfastError('HF-CLI-014', { module, nodes: namesOf(against) });
      }
      return { node, result: await apply(result as C), failure };
    } catch (cause) {
      // With a single server, its failure is the failure of the command.
      if (!isSeveral(options)) throw cause;
      return { node, result: undefined, failure: { cause } };
    }
  };
  const able =
    first === undefined && willing.length > 1 && canTry !== undefined
      ? await Promise.all(willing.map(({ result }) => canTry(result as C)))
      : [];
  const trying = willing[able.indexOf(true)];
  const trial = trying && (await applyOn(trying, []));
  const against = trial?.failure ? [trial] : refusing;
  const answers = await Promise.all(
    checked.map(async (one) => (trial && one === trying ? trial : applyOn(one, against))),
  );
  tellAnswers(run, options, answers, show);
}

/** Returns whether a server has a module and serves it. */
export async function isServing(client: AgentClient, module: string): Promise<boolean> {
  return (await client.modules()).some((one) => one.name === module && serves(one));
}

function namesOf(answers: readonly NodeAnswer<unknown>[]): string {
  return answers.map(({ node }) => node).join(', ');
}

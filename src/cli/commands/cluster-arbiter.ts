/** cluster arbiter: show or set the arbiter without editing cluster.xml. */
import type { Command } from 'commander';
import type { ArbiterAnswer } from '../../contract/answers/configuration.ts';
import { HoldfastError } from '../../errors.ts';
import { assignments } from '../assignments.ts';
import { act, type CommonOptions, oneAgent, printJson, type Run, withOneNode } from '../run.ts';

const path = '/cluster/arbiter';
/** Each server is asked before the change, and may have to read a register. */
const timeoutMs = 10 * 60_000;

export function arbiterCommand(cluster: Command, run: Run): void {
  const command = withOneNode(
    cluster.command('arbiter').description('show the arbiter, or set it on all nodes'),
  )
    .argument('[type]', 'witness, static, fence, directory, etcd, or operator for none')
    .argument('[attributes...]', 'its attributes in cluster.xml, such as name=w1 addr=10.0.0.3');
  act(run, command, async (options: CommonOptions, typed) => {
    const client = oneAgent(run, options, 'cluster arbiter');
    const { kinds, ...present } = await client.ask<ArbiterAnswer>({ method: 'GET', path });
    const tell = (result: typeof present & { readonly changed?: boolean }): void => {
      const words = Object.entries(result.values).map(([name, value]) => ` ${name}=${value}`);
      const already = result.changed === false ? 'already ' : '';
      if (options.json === true) printJson(run.io, result);
      else run.io.out(`the arbiter is ${already}${result.type}${words.join('')}\n`);
    };
    if (typed === undefined) return tell(present);
    const kind = kinds.find(({ type }) => type === typed.trim().toLowerCase());
    if (kind === undefined) {
      const expected = `one of ${kinds.map(({ type }) => type).join(', ')}`;
      throw new HoldfastError('HF-CLI-005', { value: typed, expected, command: 'cluster arbiter' });
    }
    const names = kind.fields.map(({ name }) => name);
    const values = assignments('cluster arbiter', command.args.slice(1), names);
    const json = { type: kind.type, values };
    const call = { method: 'PUT', path, json, timeoutMs } as const;
    // An older server does not tell.
    const { changed = true } = await client.ask<{ readonly changed?: boolean }>(call);
    return tell({ ...json, changed });
  });
}

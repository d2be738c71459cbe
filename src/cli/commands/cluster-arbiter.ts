/** cluster arbiter: show or set the arbiter without editing cluster.xml. */
import type { Command } from 'commander';
import type { ArbiterAnswer } from '../../contract/answers/configuration.ts';
import { type ErrorRecord, HoldfastError } from '../../errors.ts';
import { assignments } from '../assignments.ts';
import { warningLines } from '../exit.ts';
import { readText } from '../files.ts';
import { act, type CommonOptions, oneAgent, printJson, type Run, withOneNode } from '../run.ts';
import { secretIn } from './alert.ts';

const path = '/cluster/arbiter';
/** Each server is asked before the change, and may have to read a register. */
const timeoutMs = 10 * 60_000;

type Options = CommonOptions & { readonly credentials?: string };

type Outcome = { readonly changed?: boolean; readonly warnings?: readonly ErrorRecord[] };

export function arbiterCommand(cluster: Command, run: Run): void {
  const command = withOneNode(
    cluster.command('arbiter').description('show the arbiter, or set it on all nodes'),
  )
    .argument('[type]', 'witness, bucket, static, fence, directory, etcd, or operator for none')
    .argument('[attributes...]', 'its attributes in cluster.xml, such as name=w1 addr=10.0.0.3')
    .option(
      '--credentials <file>',
      'a file with the access key of a bucket, or "-" for standard input; a terminal asks for it',
    );
  act(run, command, async (options: Options, typed) => {
    const client = oneAgent(run, options, 'cluster arbiter');
    const { kinds, ...present } = await client.ask<ArbiterAnswer>({ method: 'GET', path });
    const tell = (result: typeof present & Outcome): void => {
      const words = Object.entries(result.values).map(([name, value]) => ` ${name}=${value}`);
      const already = result.changed === false ? 'already ' : '';
      if (options.json === true) printJson(run.io, result);
      else run.io.out(`the arbiter is ${already}${result.type}${words.join('')}\n`);
    };
    if (options.credentials !== undefined && typed?.trim().toLowerCase() !== 'bucket') {
      const values = { value: '--credentials', expected: 'possible without `bucket url=…`' };
      throw new HoldfastError('HF-CLI-005', { ...values, command: 'cluster arbiter' });
    }
    if (typed === undefined) return tell(present);
    const kind = kinds.find(({ type }) => type === typed.trim().toLowerCase());
    if (kind === undefined) {
      const expected = `one of ${kinds.map(({ type }) => type).join(', ')}`;
      throw new HoldfastError('HF-CLI-005', { value: typed, expected, command: 'cluster arbiter' });
    }
    const names = kind.fields.map(({ name }) => name);
    const values = assignments('cluster arbiter', command.args.slice(1), names);
    const json = { type: kind.type, values };
    const isBucket = kind.type === 'bucket' && 'url' in values;
    const credentials = isBucket ? await readCredentials(run, options) : undefined;
    const call = { method: 'PUT', path, json: { ...json, credentials }, timeoutMs } as const;
    // An older server does not tell.
    const { changed = true, warnings = [] } = await client.ask<Outcome>(call);
    if (options.json !== true) run.io.err(warnings.map(warningLines).join(''));
    return tell({ ...json, changed, ...(warnings.length > 0 && { warnings }) });
  });
}

/** Returns undefined to keep the stored credentials. Throws HF-NOTIFY-007. */
async function readCredentials({ io }: Run, options: Options): Promise<string | undefined> {
  if (options.credentials !== undefined) return secretIn(await readText(options.credentials));
  if (!io.canAsk || options.json === true) return undefined;
  const id = (await io.ask('Access key ID (empty to use the stored key): ')).trim();
  return id === ''
    ? undefined
    : secretIn(`${id} ${await io.ask('Secret key (not shown): ', true)}`);
}

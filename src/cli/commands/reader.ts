/** cluster reader add, list and remove: certificates that may only read, for Prometheus and the like. */
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Command } from 'commander';
import type { Spread } from '../../contract/answers/users.ts';
import type { IssuedReader, Reader } from '../../contract/answers/readers.ts';
import type { AgentClient } from '../../client/client.ts';
import { writeDurable } from '../../system/durable.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { table, timestamp, pendingText } from '../format.ts';
import { act, type CommonOptions, oneAgent, printJson, type Run, withOneNode } from '../run.ts';

interface AddOptions extends CommonOptions {
  readonly out: string;
}

interface ReaderFiles {
  readonly caCert: string;
  readonly cert: string;
  readonly key: string;
}

const path = '/cluster/readers';
/** Longer than the agent waits for the signature and for the other servers. */
const timeoutMs = 120_000;

/** Adds `cluster reader …`. */
export function readerCommands(cluster: Command, run: Run): void {
  const reader = cluster
    .command('reader')
    .description('manage the certificates that may only read, such as that of Prometheus');
  addCommand(reader, run);
  const list = reader.command('list').description('list the certificates that are valid');
  act(run, withOneNode(list), async (options: CommonOptions) => {
    const client = oneAgent(run, options, 'cluster reader list');
    const readers = await client.ask<readonly Reader[]>({ method: 'GET', path });
    if (options.json === true) printJson(run.io, readers);
    else run.io.out(listText(readers));
  });
  const remove = withOneNode(
    reader.command('remove').description('withdraw a certificate on all servers'),
  ).argument('<name>', 'the name of the reader');
  act(run, remove, async (options: CommonOptions, name = '') => {
    const client = oneAgent(run, options, 'cluster reader remove');
    const own = `${path}/${encodeURIComponent(name)}`;
    const answer = await client.ask<Spread>({ method: 'DELETE', path: own, timeoutMs });
    if (options.json === true) printJson(run.io, answer);
    else run.io.out(`the certificate of ${name} is withdrawn\n${pendingText(answer.pending)}`);
  });
}

function addCommand(reader: Command, run: Run): void {
  const command = withOneNode(
    reader
      .command('add')
      .description('issue a certificate that may read the metrics and states of every server'),
  )
    .argument('<name>', 'a name for the program that will use it, such as prometheus')
    .requiredOption('--out <folder>', 'where to write reader.crt, reader.key and ca.crt');
  act(run, command, async (options: AddOptions, name = '') => {
    const folder = resolve(options.out);
    const files = {
      caCert: join(folder, 'ca.crt'),
      cert: join(folder, 'reader.crt'),
      key: join(folder, 'reader.key'),
    };
    prepare(folder, files);
    const client = oneAgent(run, options, 'cluster reader add');
    const { cert: _cert, caCert: _caCert, ...issued } = await obtain(client, name, files);
    if (options.json === true) {
      printJson(run.io, { ...issued, files });
      return;
    }
    run.io.out(
      `${name} may read the metrics and states of every server with these files:\n\n` +
        `  ca_file: ${files.caCert}\n  cert_file: ${files.cert}\n  key_file: ${files.key}\n\n` +
        `only you can read the key; give it to the user that the program runs as\n${pendingText(issued.pending)}`,
    );
  });
}

/** Creates the folder. Throws HF-CLUSTER-015, or -044 instead of replacing a file that something may depend on. */
function prepare(folder: string, files: ReaderFiles): void {
  const file = [files.key, files.cert, files.caCert].find((one) => existsSync(one));
  if (file !== undefined) throw new HoldfastError('HF-CLUSTER-044', { file });
  try {
    mkdirSync(folder, { recursive: true });
  } catch (cause) {
    const reason = messageOf(cause);
    throw new HoldfastError('HF-CLUSTER-015', { file: folder, reason }, null, cause);
  }
}

/** The private key is created here, and no agent ever sees it. */
async function obtain(
  client: AgentClient,
  name: string,
  files: ReaderFiles,
): Promise<IssuedReader> {
  const { isNodeName, makeRequest } = await import('../../cluster/certificates/pki.ts');
  if (!isNodeName(name)) throw new HoldfastError('HF-CLUSTER-040', { name: name.slice(0, 80) });
  const { key, request } = await makeRequest(name, 'reader');
  // The key is written first, so that no certificate is issued if the folder cannot be written to.
  writeDurable(files.key, key);
  const call = { method: 'POST', path, json: { name, request }, timeoutMs } as const;
  const issued = await client.ask<IssuedReader>(call).catch((error: unknown) => {
    rmSync(files.key, { force: true });
    throw error;
  });
  writeDurable(files.cert, issued.cert, 0o644);
  writeDurable(files.caCert, issued.caCert, 0o644);
  return issued;
}

function listText(readers: readonly Reader[]): string {
  if (readers.length === 0) {
    return 'there are no readers; `holdfast cluster reader add NAME --out FOLDER` issues a certificate\n';
  }
  const rows = readers.map(({ name, issuedWallMs, fingerprint }) => [
    name,
    timestamp(issuedWallMs),
    fingerprint.slice(0, 16),
  ]);
  return table(['NAME', 'ISSUED', 'FINGERPRINT'], rows, false);
}

/** cluster backup and restore: keep what is needed to bring back a server, or the key of the cluster CA. */
import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import type { Backup } from '../../cluster/backup/format.ts';
import type { BackupResult } from '../../cluster/backup/backup.ts';
import type { RestoreResult } from '../../cluster/backup/restore.ts';
import { HoldfastError } from '../../errors.ts';
import { agentRuns, startAgentUnit } from '../agent-unit.ts';
import { warningLines } from '../exit.ts';
import { readBytes } from '../files.ts';
import { act, type CommonOptions, printJson, type Run, withJson } from '../run.ts';
import { answering } from '../servers.ts';

interface BackupOptions extends CommonOptions {
  readonly force?: boolean;
}

interface RestoreOptions extends BackupOptions {
  readonly start: boolean;
}

const text = (lines: readonly string[]): string => `${lines.join('\n')}\n`;

export function backupCommand(cluster: Command, run: Run): void {
  const command = withJson(
    cluster
      .command('backup')
      .description(
        'write the keys, the configuration and the modules of this server to a file, without any data',
      ),
  )
    .argument('<file>', 'the file to write; only root can read it')
    .option('--force', 'replace the file if it exists');
  act(run, command, async (options: BackupOptions, file = '') => {
    const { writeBackup } = await import('../../cluster/backup/backup.ts');
    const { saveProtected } = await import('../../protect/saved.ts');
    const result = await writeBackup(run.io.paths, file, options.force === true, saveProtected);
    const { node, hasCaKey } = result;
    const warnings = hasCaKey ? [] : [new HoldfastError('HF-CLUSTER-075', { node }).toRecord()];
    if (options.json === true) return printJson(run.io, { ...result, warnings });
    run.io.out(backupText(result));
    run.io.err(warnings.map(warningLines).join(''));
  });
}

function backupText({
  file,
  bytes,
  node,
  hasCaKey,
  modules,
  replicated,
  skipped,
}: BackupResult): string {
  const dirs = replicated.length === 0 ? '' : ` (${replicated.join(', ')})`;
  return text([
    `${file}: backup of ${node}, ${bytes} bytes`,
    `it contains the keys${hasCaKey ? ' with ca.key' : ''}, cluster.xml, the people of the console, the secrets of alerts, and ${modules.length === 0 ? 'no modules' : `the modules ${modules.join(', ')}`}`,
    `it does not contain the applications, their data${dirs}, the records of the arbiter, events or logs`,
    ...skipped.map(
      (path) => `it does not contain ${path}, which is not an ordinary file or is too large`,
    ),
    'keep it on another machine, and keep it secret: anyone who has it controls the cluster',
  ]);
}

export function restoreCommand(cluster: Command, run: Run): void {
  const command = withJson(
    cluster
      .command('restore')
      .description(
        'bring back a lost server on this fresh machine, or give the key of the cluster CA to this server of the cluster',
      ),
  )
    .argument('<file>', 'a file that `cluster backup` wrote')
    .option(
      '--force',
      'continue although other servers do not answer, because they are lost or off',
    )
    .option('--no-start', 'do not enable and start the agent (holdfast.service)');
  act(run, command, async (options: RestoreOptions, file = '') => {
    const { openBackup } = await import('../../cluster/backup/format.ts');
    const backup = openBackup(file, await readBytes(file));
    const restore = existsSync(run.io.paths.clusterXml) ? restoreKey : restoreMachine;
    await restore(run, options, backup);
  });
}

/** Gives the key of the cluster CA to a server that is in the cluster. Nothing else of the backup is used. */
async function restoreKey(run: Run, options: RestoreOptions, backup: Backup): Promise<void> {
  const { fingerprint, loadCa, loadKeys } = await import('../../cluster/certificates/pki.ts');
  const { parseTerm, termFile } = await import('../../cluster/certificates/authority.ts');
  const { node, caCert } = loadKeys(run.io.paths);
  if (!fingerprint(caCert).equals(fingerprint(backup.keys.caCert)))
    throw new HoldfastError('HF-CLUSTER-072');
  const lost = backup.keys.node;
  if (backup.caKey === null) throw new HoldfastError('HF-CLUSTER-075', { node: lost });
  const changed = loadCa(run.io.paths) === null;
  const lines = [`${node} already has the key of the cluster CA; nothing was changed`];
  if (changed) {
    const client = run.io.connect();
    const { nodes: there } = await answering(client);
    const names = (await client.clusterStatus()).nodes.map((one) => one.node);
    const silent = names.filter((name) => !there.includes(name));
    // The server of the backup is expected to be silent. Any other one might have received the key since.
    const force = options.force === true || silent.every((name) => name === lost);
    const term = backup.entries.get(`etc/pki/${termFile}`)?.data ?? [];
    const { sinceMs } = parseTerm(Buffer.from(term).toString('utf8'));
    const json = { key: backup.caKey, sinceMs, force };
    await client.ask({ method: 'PUT', path: '/cluster/authority', json, timeoutMs: 120_000 });
    lines[0] = `${node} has the key of the cluster CA now; its cluster.xml and its modules were not changed`;
    if (silent.includes(lost)) {
      lines.push(
        `next: replace ${lost} (\`holdfast cluster token --replace ${lost}\`) or remove it (\`holdfast cluster remove ${lost} --force\`), and make a new backup here`,
      );
    }
  }
  if (options.json === true) printJson(run.io, { restored: 'key', node, changed });
  else run.io.out(text(lines));
}

async function restoreMachine(run: Run, options: RestoreOptions, backup: Backup): Promise<void> {
  const { restoreServer } = await import('../../cluster/backup/restore.ts');
  const { restoreProtected } = await import('../../protect/saved.ts');
  const result = await restoreServer(backup, {
    restoreProtected,
    paths: run.io.paths,
    force: options.force === true,
  });
  let started = false;
  try {
    started = options.start && (await startAgentUnit(run.io));
  } finally {
    if (options.json === true) printJson(run.io, { restored: 'server', ...result, started });
    else run.io.out(restoreText(result, backup, started));
  }
}

function restoreText(result: RestoreResult, { createdWallMs }: Backup, started: boolean): string {
  const { node, clusterFrom, authority, silent, kept, differing } = result;
  const made = new Date(createdWallMs).toISOString().slice(0, 16).replace('T', ' ');
  return text([
    `this server is ${node}, restored from the backup of ${made} UTC`,
    `cluster.xml is that of ${clusterFrom ?? 'the backup'}`,
    authority === null
      ? 'no server that answers has the key of the cluster CA, and the backup lacks it'
      : `${authority} has the key of the cluster CA`,
    ...silent.map(
      (name) =>
        `${name} did not answer; if it is lost, restore its backup or use \`holdfast cluster token --replace ${name}\``,
    ),
    ...kept.map((name) => `${name} was already installed here, and was left as it is`),
    ...differing.map(
      (name) =>
        `${name} is different on another server; to take it from there, run \`holdfast module copy ${name} --replace -H ${node}\` on that one`,
    ),
    started ? agentRuns : 'next: start the agent here (`systemctl enable --now holdfast`)',
    ...nextSteps(result),
  ]);
}

function nextSteps({ modules, withoutData }: RestoreResult): string[] {
  if (modules.length === 0) return [];
  const ready = modules.filter((name) => !withoutData.includes(name));
  return [
    ready.length === 0
      ? 'next: install any missing application, and create the directories of mirrors'
      : `next: install any missing application, create the directories of mirrors, and run \`holdfast start\` for ${ready.join(', ')}; a module of \`protect\` that another server runs needs \`holdfast sync\` instead`,
    ...withoutData.map(
      (name) =>
        `no server that answers has the data of ${name}; if one that is off has it, start that server and then ${name}`,
    ),
    ...withoutData.map(
      (name) =>
        `if all copies of ${name} are lost, leave it stopped until its data is restored on one server, run \`holdfast primforce ${name}\` there, and then \`holdfast start ${name}\` on the other one`,
    ),
  ];
}

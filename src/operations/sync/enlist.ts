/** Gives a module to a replaced server or to a new member of a farm, and waits until it is ready. */
import { readFile } from 'node:fs/promises';
import { idOf } from '../../agent/configuration/active-cluster.ts';
import { runStage } from '../../cluster/modules/deployment.ts';
import { statusOn } from '../../cluster/modules/reach.ts';
import { replicatedDirsOf } from '../../config/conflicts.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { SyncChange } from '../../contract/sync.ts';
import { HoldfastError } from '../../errors.ts';
import { engineStatus } from '../../native/engine-status.ts';
import { readPresets } from '../../presets/catalogue.ts';
import { deliverJobs } from '../../protect/job-courier.ts';
import { filesOf } from '../../protect/preset-files.ts';
import { Assignment, type ProtectRecord } from '../../protect/record.ts';
import { ask } from '../../protect/servers.ts';
import { withConfiguredVolumes } from '../../protect/volume-files.ts';
import { ifMissing } from '../../system/durable.ts';
import { recordOf, statusOf, type SyncParts } from './parts.ts';
import type { Member } from './steps.ts';

export function enlistment(config: ModuleConfig): SyncChange[] {
  const copy = (dir: string) => `move its own files in ${dir} to the quarantine, and copy the data`;
  const texts = [
    `install and start the module ${config.name}`,
    ...replicatedDirsOf(config).map(copy),
  ];
  return texts.map((text) => ({ kind: 'module', subject: config.name, text }));
}

/** Returns the files that `protect` has written here. Those with addresses are filled in anew. */
async function writtenFiles({ plan, files }: ProtectRecord) {
  const presets = await readPresets(plan.preset?.split(', ') ?? []);
  const templates = filesOf(presets, plan.units, plan.vips, plan.guest).filter(({ text }) =>
    /%[A-Z]+%/.test(text),
  );
  const all = files.map(async ({ path }) => {
    const template = templates.find((one) => one.path === path)?.text;
    const text = template ?? (await ifMissing<string | null>(readFile(path, 'utf8'), null));
    return text === null ? [] : [{ path, text }];
  });
  return (await Promise.all(all)).flat();
}

/** Repeats on one server what `protect` has done on the others. */
async function repeatProtect(parts: SyncParts, record: ProtectRecord, node: string) {
  const { agent } = parts;
  const { module, xml } = record.plan;
  const cluster = agent.cluster().config;
  const { config } = agent.table.hosted(module);
  const belongs = (server: string): boolean =>
    cluster.nodes.some(
      ({ id, name }) =>
        name === server && (config.service.mode === 'farm' || config.servers.includes(id)),
    );
  // The first server is one that had the data, so a replacement comes last.
  const servers = [...record.plan.servers.filter((name) => name !== node && belongs(name)), node];
  const nodes = servers.map((name) => idOf(cluster, name));
  // `unprotect` must reach the new member, on whichever server it is ordered.
  const tell = (name: string) => ask(parts, name, { step: 'members', module, servers, nodes });
  await tell(agent.node);
  await Promise.allSettled(servers.filter((name) => name !== agent.node).map(tell));
  const directories = replicatedDirsOf(config).map(
    (path) => record.plan.directories.find((one) => one.path === path) ?? { path, source: '--dir' },
  );
  const plan = { ...record.plan, servers, directories: withConfiguredVolumes(directories, config) };
  await ask(parts, node, {
    step: 'join',
    module,
    assignment: Assignment.parse({ ...record, plan, nodes }),
    archive: Buffer.from(await agent.packageModule(module)).toString('base64'),
    files: await writtenFiles(record),
    lan: /<heartbeat name="([^"]*)"/.exec(xml)?.[1] ?? cluster.lans[0]?.name ?? '',
  });
  await deliverJobs(parts, module, node);
}

export async function enlist(parts: SyncParts, module: string, { node, status }: Member) {
  const { agent, cluster } = parts;
  const server = cluster.client(node);
  const record = await recordOf(parts, module);
  const notReady = (_: string, reason: string) =>
    new HoldfastError('HF-SYNC-011', { module, node, reason });
  const copyModule = async (): Promise<unknown> => {
    if (status === null)
      await server.installModule(module, await agent.packageModule(module), false);
    // This also creates the directories.
    const { prerequisites } = await server.prerequisites(
      module,
      { template: null, xml: null },
      true,
    );
    const lack = prerequisites.find(({ state }) => state === 'missing');
    if (lack)
      throw notReady(node, `${lack.text}${lack.command && ` Run \`${lack.command}\` there.`}`);
    const copies = agent.table.hosted(module).config.rfs !== null;
    return copies ? server.second(module, 'fullsync') : server.command(module, 'start');
  };
  await runStage(
    { status: () => statusOn(server, module), notReady },
    {
      nodes: [node],
      start: () => (record === undefined ? copyModule() : repeatProtect(parts, record, node)),
      async advance() {
        const { peer, peerCopy } = engineStatus(statusOf(parts, module)?.replica?.engine);
        return peer === 'connected' && peerCopy === 'resync';
      },
    },
  );
}

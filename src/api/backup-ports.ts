/** Connects the backups with the other servers, and with what `sync` knows of an application. */
import type { findContents } from '../backup/contents.ts';
import type { BackupPorts, BackupStep } from '../operations/backup/ports.ts';
import { orderer } from '../agent/journal/order-context.ts';
import { syncFolderOf } from '../sync/run.ts';
import { hasCode } from '../backup/restic.ts';
import { configureTogether } from '../cluster/modules/cluster-modules.ts';
import { throwErrors } from '../cluster/modules/deploy-request.ts';
import type { PeerChannel } from '../contract/agent.ts';
import type { AlertCommands } from '../contract/alert-delivery.ts';
import { backupLimitMs } from '../contract/backup.ts';
import { HoldfastError } from '../errors.ts';
import { moduleDirs } from '../module/name.ts';
import { leftOut, type SyncParts } from '../operations/sync/parts.ts';
import { post } from '../operations/sync/steps.ts';
import { scopeOf } from '../operations/sync/transfer.ts';
import { inSubprocess } from '../system/subprocess.ts';

export interface BackupParts extends Pick<BackupPorts, 'clusterId' | 'alerts' | 'secretOf'> {
  readonly alertDesk: Pick<AlertCommands, 'setSecret'>;
  readonly channel: Pick<PeerChannel, 'connected'>;
}

const searchMs = 600_000;
const limitsMs: Readonly<Record<BackupStep['step'], number>> = {
  ...{ exchange: 10_000, describe: 30_000, look: 90_000, open: 90_000 },
  ...{ save: backupLimitMs, now: backupLimitMs, rehearse: backupLimitMs },
};

export function backupPorts(parts: SyncParts & BackupParts): BackupPorts {
  const { agent, paths, journal, alertDesk, channel, clusterId, alerts, secretOf } = parts;
  return {
    ...{ agent, paths, clusterId, alerts, secretOf, table: agent.table },
    record: (module, text) => void journal.append({ module, kind: 'command', text, data: {} }),
    setSecret: (name, value) => alertDesk.setSecret(name, value, orderer()?.person ?? ''),
    proofOf: (module) => agent.proofs.of(module),
    isConnected: (node) =>
      agent.cluster().config.nodes.some(({ id, name }) => name === node && channel.connected(id)),
    async contentsOf(module) {
      const scope = await scopeOf(parts, module);
      const repositories = agent.configs().flatMap(({ backup }) => backup?.repository ?? []);
      const ignored = [...scope.ignored, ...repositories, ...(await leftOut(parts))];
      const order = {
        ...scope,
        ignored,
        syncFolder: syncFolderOf(paths, module),
        moduleRoot: moduleDirs(paths, module).root,
      };
      return inSubprocess<typeof findContents>('backupContents', order, searchMs);
    },
    async configure(module, xml, nodes) {
      const { servers } = await configureTogether(parts, module, { xml, nodes, force: false });
      throwErrors(servers.flatMap(({ errors }) => errors).slice(0, 1));
    },
    async ask(node, module, step) {
      try {
        const path = `/modules/${module}/backups/step`;
        return await post(parts, node, path, step, limitsMs[step.step]);
      } catch (error) {
        throw hasCode(error, 'HF-SYNC-003') ? new HoldfastError('HF-BACKUP-211', { node }) : error;
      }
    },
  };
}

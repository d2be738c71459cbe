/** Servers with systemd that share a folder, as they would over NFS. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Host } from '../../../src/lab/host.ts';
import { type Root, type System, SystemdHost } from '../lab/systemd-host.ts';

/** Mounts `folder` at /mnt/backups. By default, that is one which ends with the lab. */
export const sharing = (folder?: string, more: Root['mounts'] = []): System =>
  class Server extends SystemdHost {
    static override boot(host: Host): Promise<SystemdHost> {
      return new Server(host).firstBoot();
    }

    protected override root(): Root {
      const { lower, mounts } = super.root();
      const shared = folder ?? join(this.lab.dir, 'backups');
      mkdirSync(shared, { recursive: true });
      return { lower, mounts: [...mounts, ...more, [shared, '/mnt/backups', 'rw']] };
    }
  };

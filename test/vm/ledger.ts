/** Runs test/fixtures/vm/ledger.mjs as a systemd service in the ready-made module `mirror`. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { packageRoot } from '../../src/system/version.ts';
import type { GuestCluster } from './cluster.ts';
import { type Store, Writer } from './writer.ts';

export const unit = `[Service]
WorkingDirectory=/srv/data
ExecStart=/usr/lib/holdfast/current/bin/node /opt/ledger.mjs
`;

export function ledgerAt(vip: string): Store {
  const curl = `curl -qsSf --noproxy '*' http://${vip}:8080/`;
  return { write: `${curl}$n -X PUT -m 5`, read: curl };
}

/** Starts the module `ledger` with s1 as its primary, and a client that writes to it. */
export async function startLedger(
  cluster: GuestCluster,
  edit?: (xml: string) => string,
): Promise<Writer> {
  const vip = cluster.lab.vip();
  await cluster.onBoth(async (guest) => {
    await guest.copy(join(packageRoot, 'test/fixtures/vm/ledger.mjs'), '/opt/ledger.mjs');
    await guest.sh('cat >/etc/systemd/system/ledger.service; mkdir /srv/data; sync', unit);
  });
  await cluster.addModule(
    'ledger',
    'modules/mirror',
    { VIP: vip, LAN: 'back', SERVICES: 'ledger' },
    edit,
  );
  await cluster.onBoth(({ agent }) => agent.command('ledger', 'start'));
  await cluster.guests[0].agent.prim('ledger', false);
  await cluster.inSync('ledger');
  return Writer.start(cluster, ledgerAt(vip));
}

export async function assertEqualCopies(cluster: GuestCluster): Promise<void> {
  const { primary } = await cluster.inSync('ledger');
  assert.deepEqual((await primary.agent.verify('ledger')).differences, []);
}

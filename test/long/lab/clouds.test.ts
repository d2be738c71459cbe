/** Two servers in different subnets and a bucket protect PostgreSQL, as docs/operate/clouds.md describes. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { LabRouting, routeTo } from '../../../src/lab/routing.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { LabBucket } from '../../support/arbiter/lab-bucket.ts';
import { credentials, noStores } from '../../support/arbiter/stores.ts';
import { presetRows } from '../../support/lab/contract/rows.ts';
import { onDisk } from '../../support/lab/protect.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd, SystemdHost } from '../../support/lab/systemd-host.ts';
import { region } from '../../support/provider/aws.ts';
import { startProvider } from '../../support/provider/lab.ts';

const vip = '192.0.2.10';
const psql = `PGCONNECT_TIMEOUT=2 timeout 10 psql -h ${vip} -U postgres -XAtqc`;

/** s3 stands for the services of the cloud, and s4 is the client. */
async function rent(world: World): Promise<void> {
  const lab = (world.lab = await Lab.up({ hosts: 4, subnets: 2, clients: 0 }));
  const s1 = (world.primary = await SystemdHost.boot(lab.host('s1')));
  const s2 = (world.standby = await SystemdHost.boot(lab.host('s2')));
  await sh(s1, `holdfast cluster init --node s1 --lan net1=${s1.address()}`);
  await s1.startAgent();
  const token = /hf1\.\S+/.exec(await sh(s1, 'holdfast cluster token'))?.[0];
  await sh(
    s2,
    `holdfast cluster join ${s1.address()} --token ${token} --node s2 --lan net1=${s2.address()}`,
  );
  await s2.startAgent();
  world.cluster = LabCluster.of(lab, [s1, s2]);
  await world.cluster.connected();
  const { url } = await LabBucket.up(lab.host('s3'));
  s1.writeFile('/run/key', credentials);
  await sh(s1, `holdfast cluster arbiter bucket url=${url} --credentials /run/key`);
  const { given, fill, onDisk: dir } = presetRows.postgresql;
  await world.onBoth(`${onDisk(dir)}; ${given}; systemctl enable --now postgresql`);
  await world.until(() => sh(s1, fill));
}

/** Each prepares the network, and returns the value for `--arrival`. */
const ways: Record<string, (world: World) => Promise<string>> = {
  async balancer({ lab, primary, standby }) {
    const host = lab.host('s3');
    const manual = readFileSync(`${packageRoot}/docs/operate/clouds.md`, 'utf8');
    const example = /```haproxy\n([^`]+)/.exec(manual)?.[1] ?? '';
    host.writeFile(
      '/run/haproxy.cfg',
      example.replace('10.0.1.5', primary.address()).replace('10.0.2.5', standby.address()),
    );
    await sh(host, `ip address add ${vip} dev lo; haproxy -D -f /run/haproxy.cfg >/dev/null 2>&1`);
    await routeTo(vip, host);
    return 'balancer:9010';
  },
  async provider({ lab, cluster, primary }) {
    const { endpoint, storeSecret } = await startProvider(lab, 'aws', [vip]);
    const arrival = `aws:${region},endpoint=${endpoint}`;
    const tooEarly = sh(primary, `holdfast float ${vip} --arrival ${arrival}`);
    await assert.rejects(tooEarly, /holdfast secret aws/);
    await storeSecret(cluster);
    return arrival;
  },
  async route({ lab, primary, standby }) {
    await LabRouting.start(lab, { hosts: [primary, standby] });
    return 'route';
  },
};

for (const [way, prepare] of Object.entries(ways)) {
  const options = { skip: lacksForSystemd('postgresql', 'haproxy') || noStores, timeout: 600_000 };
  test(`every confirmed row survives a power pull with a ${way}`, options, async (t) => {
    const world = new World();
    t.after(() => world.down());
    await rent(world);
    const { primary, lab } = world;
    const protect = `holdfast protect postgresql --vip ${vip} --timing vm --arrival`;
    const arrival = await prepare(world);
    await sh(primary, `${protect} ${arrival}`);
    await world.untilProtected('postgresql');
    assert.match(await sh(primary, `${protect} ${arrival}`), /nothing was changed/);
    assert.match(await sh(primary, `${protect} arp 2>&1`, false), /HF-PROTECT-011/);

    const client = lab.host('s4');
    const insert = `${psql} "INSERT INTO numbers VALUES ($n)" && echo $n >>/run/confirmed || sleep 0.2`;
    const writer = await client.spawn([
      ...['sh', '-c', `until [ -e /run/enough ]; do n=$((n + 1)); ${insert}; done 2>/dev/null`],
    ]);
    const confirmed = async () => (await sh(client, 'cat /run/confirmed', false)).split('\n');
    const untilConfirmed = (count: number) =>
      world.until(async () => assert.ok((await confirmed()).length >= count));
    await untilConfirmed(50);
    await primary.power();
    const before = (await confirmed()).length;
    await untilConfirmed(before + 20);
    await sh(client, 'touch /run/enough');
    await writer.ended;
    const stored = new Set((await sh(client, `${psql} 'SELECT n FROM numbers'`)).split('\n'));
    const lost = (await confirmed()).filter((row) => !stored.has(row));
    assert.deepEqual(lost, []);
    t.diagnostic(
      `${before} rows were confirmed before the power pull, and ${stored.size} are stored`,
    );
  });
}

/** Tests what a starting farm reports, and that neighbours with an old entry for its virtual IP learn the new location. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { assertMetrics } from '../../support/prometheus.ts';
import { eventually, Farm, onAll, skip, waysOf } from '../../support/lab/support.ts';

describe('a farm that starts', { skip, timeout: 120_000 }, () => {
  let farm: Farm;
  before(async () => {
    farm = await Farm.up({ on: ['s3'] });
  });
  after(async () => farm?.down());

  /**
   * Creates stale entries for which no client sends packets, so that only an announcement can
   * change them.
   */
  const remember = (mac: string) =>
    onAll(waysOf(), async ({ mode, family }) => {
      const entry = `${farm.vip(mode, family)} lladdr ${mac} dev eth0 nud stale`;
      await clients().exec(['ip', 'neigh', 'replace', ...entry.split(' ')]);
    });
  const clients = () => {
    const [space] = farm.lab.clients;
    assert.ok(space !== undefined);
    return space;
  };
  /**
   * Waits until the clients know the MAC address of the farm or, in directed mode, that of a server
   * that answers.
   */
  const learn = (...macs: readonly string[]) =>
    onAll(waysOf(), async ({ mode, family }) => {
      const vip = farm.vip(mode, family);
      const right = mode === 'invisible' ? ['5a:fe:'] : macs;
      await eventually(`${vip} to be known at ${right.join(' or ')}`, async () => {
        const { stdout } = await clients().exec(['ip', 'neigh', 'show', vip]);
        return right.some((mac) => stdout.includes(`lladdr ${mac}`)) || null;
      });
    });

  test('the metrics of a farm are valid, and have what the dashboard shows', async () => {
    assertMetrics([await farm.cluster.client(farm.host('s3')).metrics()], 'farm');
  });

  test('a server whose application still starts does not say that it serves', async () => {
    const host = farm.host('s2');
    const script = '/etc/holdfast/modules/invisible/bin/start_both';
    const wait = '2i while [ ! -e /run/go ]; do sleep 0.05; done';
    await host.exec(['sed', '-i', wait, script]);
    const start = farm.cluster.client(host).command('invisible', 'start');
    await eventually('it to be a member', async () => {
      const { farm: status } = await farm.status('invisible', 's2');
      return status?.members.includes('s2') === true || null;
    });
    assert.equal((await farm.status('invisible', 's2')).farm?.serving, false);
    await host.exec(['touch', '/run/go']);
    await start;
    await eventually('it to serve', async () => {
      return (await farm.status('invisible', 's2')).farm?.serving === true || null;
    });
    await farm.members(['s3']);
  });

  test('neighbours learn of a farm that starts with a virtual IP that they know from before', async () => {
    const former = farm.host('s3');
    for (const mode of farm.modes) await farm.cluster.client(former).command(mode, 'stop');
    await remember(former.mac());
    await farm.members(['s1', 's2']);
    await learn(farm.host('s1').mac(), farm.host('s2').mac());
  });

  test('neighbours learn of a device that comes back later with another MAC address', async () => {
    await farm.members(['s1']);
    // By then, the announcements because of the departed server are over.
    await delay(3000);
    const mac = '02:68:66:00:00:77';
    await remember(farm.host('s1').mac());
    // With this setting, the kernel does not remove addresses, so nothing has to be restored when
    // the link comes up.
    const keep = 'sysctl -qw net.ipv6.conf.eth0.keep_addr_on_down=1';
    const script = `${keep}; ip link set eth0 down; ip link set eth0 address ${mac}; sleep 4; ip link set eth0 up`;
    await farm.host('s1').exec(['sh', '-c', script]);
    await learn(mac);
  });
});

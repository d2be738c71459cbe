/**
 * The contract of the preset for NFS, whose server and client are part of the kernel. One client copies onto a mount of
 * each version of the protocol, creates files there and holds a lock, from the first fault to the last.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { GuestCluster } from './cluster.ts';
import type { Guest } from './guest.ts';

const module = 'files';
const share = '/srv/share';
const versions = ['3', '4.2'];

/**
 * Runs on the client until /run/end exists. A number is noted in `confirmed` when its file has been closed.
 * A creation that the client repeats after a takeover may fail, so only the copy must be free of errors.
 */
const work = (version: string): string => `
  mkdir /mnt/${version}/${version} /run/${version}; cd /mnt/${version}/${version}; log=/run/${version}
  : >$log/confirmed
  goes_on() { sleep 1; [ ! -e /run/end ]; }
  exec </dev/null >/dev/null 2>&1
  flock lock sh -c 'until [ -e /run/end ]; do sleep 1; done' &
  { while goes_on; do head -c 20000 /dev/urandom; done | tee $log/sent | cp /dev/stdin copy; echo $? >$log/exit; } 2>$log/errors &
  n=0; while goes_on; do n=$((n + 1)); if echo $n | cp /dev/stdin $n.txt; then echo $n >>$log/confirmed; fi; done &`;

/** Drops the replication on its way to a guest, but not the heartbeats. */
const stall = `nft 'table netdev stall { chain in { type filter hook ingress devices = { eth0, eth1 } priority 0;
  tcp dport 5600-5699 drop; tcp sport 5600-5699 drop; }; }'`;

describe('the preset nfs keeps the contract', () => {
  let cluster: GuestCluster;
  let client: Guest;

  before(async () => {
    cluster = await GuestCluster.up();
    [client] = await Promise.all([
      cluster.bootClient(),
      cluster.onBoth((guest) =>
        guest.sh(`mkdir ${share}; echo '${share} 10.50.0.0/16(rw,no_root_squash,no_subtree_check,fsid=1)' >/etc/exports
          systemctl enable --now nfs-server`),
      ),
    ]);
  });
  after(() => cluster?.lab.down());

  const confirmed = async (version: string): Promise<string[]> =>
    (await client.sh(`cat /run/${version}/confirmed`)).match(/\d+/g) ?? [];

  /** Waits until both mounts take files again, and asserts that the server has all earlier ones, and both locks. */
  async function assertServedBy(server: Guest): Promise<void> {
    const counts = await Promise.all(versions.map(async (one) => (await confirmed(one)).length));
    for (const [at, version] of versions.entries()) {
      const wanted = (counts[at] ?? 0) + 3;
      await cluster.until(
        `new files with NFS ${version}`,
        async () => (await confirmed(version)).length >= wanted,
      );
      const expected = await confirmed(version);
      const stored = (await server.sh(`cat ${share}/${version}/*.txt`)).split('\n');
      assert.deepEqual(
        expected.filter((number) => !stored.includes(number)),
        [],
      );
      await server.sh(`grep ":$(stat -c %i ${share}/${version}/lock) " /proc/locks`);
    }
  }

  test('one command protects the running server', async (t) => {
    const [first] = cluster.guests;
    const vip = cluster.lab.vip(1);
    await first.sh(`echo before >${share}/old`);
    const said = await first.sh(
      `holdfast protect nfs-server --vip ${vip},${cluster.lab.vip(2)} --timing vm -m ${module}`,
    );
    t.diagnostic(said);
    assert.match(said, /cannot be confined.*runs in the kernel/);
    // The client sends its copies all the time, instead of every half a minute.
    await client.sh('sysctl vm.dirty_expire_centisecs=100 vm.dirty_writeback_centisecs=100');
    for (const version of versions) {
      // A client of NFSv3 reclaims its lock only if the address that it has mounted tells it to.
      const addr = version === '3' ? cluster.lab.vip(2) : vip;
      await client.sh(`mount --mkdir -o vers=${version} ${addr}:${share} /mnt/${version}`);
      assert.equal(await client.sh(`cat /mnt/${version}/old`), 'before');
      await client.sh(work(version));
    }
    await assertServedBy(first);
  });

  test('the mounts outlast a power cut after 2 s without replication, and the server returns', async () => {
    const { primary, secondary } = await cluster.inSync(module);
    await secondary.host.exec(['sh', '-ec', stall]);
    await sleep(2000);
    await primary.cutPower();
    await secondary.host.exec(['nft', 'delete table netdev stall']);
    await assertServedBy(secondary);
    await primary.boot();
    await cluster.inSync(module);
  });

  test('they outlast a swap', async () => {
    const { primary, secondary } = await cluster.inSync(module);
    await primary.sh(`holdfast swap ${module}`);
    await assertServedBy(secondary);
  });

  test('they outlast the end of all threads of the server', async () => {
    const { primary } = await cluster.inSync(module);
    await primary.sh('echo 0 >/proc/fs/nfsd/threads');
    await assertServedBy(primary);
  });

  test('a frozen mountd is replaced, and they outlast that', async () => {
    const { primary } = await cluster.inSync(module);
    const mountd = () => primary.sh('systemctl show --value -p MainPID nfs-mountd');
    const frozen = await mountd();
    await primary.sh(`kill -STOP ${frozen}`);
    await cluster.until('its end', async () => (await mountd()) !== frozen);
    // If the previous failure was less than ten minutes ago, the other server takes over.
    await assertServedBy((await cluster.inSync(module)).primary);
  });

  test('the copies end without an error, and with the right checksum', async (t) => {
    await client.sh('touch /run/end');
    const { primary } = await cluster.inSync(module);
    for (const version of versions) {
      const exit = `cat /run/${version}/exit /run/${version}/errors`;
      await cluster.until('the copy to end', async () => (await client.sh(exit)) !== '');
      assert.equal(await client.sh(exit), '0');
      assert.equal(
        await primary.sh(`sha256sum <${share}/${version}/copy`),
        await client.sh(`sha256sum </run/${version}/sent`),
      );
      const bytes = await client.sh(`wc -c </run/${version}/sent`);
      t.diagnostic(`NFS ${version}: ${bytes} bytes, ${(await confirmed(version)).length} files`);
      await cluster.until('the unmount', async () => !(await client.sh(`umount /mnt/${version}`)));
    }
    assert.deepEqual((await primary.agent.verify(module)).differences, []);
  });

  test('unprotect leaves a plain server with all files', async () => {
    const { primary } = await cluster.inSync(module);
    await primary.sh(`holdfast unprotect ${module}; systemctl is-enabled nfs-server`);
    await client.sh(`mount -o vers=3 ${primary.host.address()}:${share} /mnt/3`);
    for (const version of versions)
      await client.sh(`cmp /run/${version}/sent /mnt/3/${version}/copy`);
  });
});

/** Tests `protect --check`, and a farm behind a switch that does not flood. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { clientAddresses, fromAllAddresses, unit } from '../../support/lab/contract/row.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const world = new World();
const holdfast = (words: string) => sh(world.primary, `holdfast ${words} 2>&1`, false);
const pids = (name: string) =>
  Promise.all(
    [world.primary, world.standby].map((host) => sh(host, `systemctl show -P MainPID ${name}`)),
  );

/** Waits until every client gets its page, from exactly these servers. */
const untilAnswering = (place: string, servers: string) =>
  world.until(async () => {
    const pages = await sh(world.witness, fromAllAddresses(`-m 3 http://${place}/hostname`));
    assert.equal([...new Set(pages.split('\n'))].sort().join(), servers);
  }, 60_000);

describe('protect --check', { skip: lacksForSystemd('busybox-static') }, () => {
  const farm = 'protect web --farm --vip 10.50.1.1';
  const check = `--check 'cat "/run/a <b> & 100%"'`;
  const [repair, spoil] = ['touch "/run/a <b> & 100%"', 'rm "/run/a <b> & 100%"'];

  before(async () => {
    await world.up({ front: true });
    await sh(world.witness, `for one in ${clientAddresses}; do ip addr add $one/16 dev eth0; done`);
    await world.onBoth(`${unit('web', 'ExecStart=/bin/busybox httpd -f -p 7000 -h /etc')}
      ${unit('till', 'ExecStart=/bin/busybox httpd -f -p 7001 -h /etc', 'ExecStartPre=/bin/touch /run/till')}
      systemctl enable --now web till`);
  });
  after(() => world.down());

  test('a command that fails is refused, and a switch that floods is left to it', async () => {
    assert.match(await holdfast(`${farm} ${check}`), /HF-PROTECT-049.*No such file/);
    assert.match(await holdfast(`${farm} ${check} --health /`), /HF-PROTECT-006/);
    assert.match(await holdfast(`${farm} --check ' '`), /HF-PROTECT-006/);
    await world.onBoth(repair);
    const plan = await holdfast(`${farm} ${check} --dry-run --json`);
    assert.match(plan, /vmac_invisible/);
    assert.doesNotMatch(plan, /vmac_directed/);
  });

  test('all clients are served although the switch does not flood to one server', async () => {
    await world.lab.flood('s2', false);
    const said = await holdfast(`${farm} ${check}`);
    assert.match(said, /the command cat[^]*did not flood[^.]*to\s+s2\.[^]*vmac_directed/);
    await untilAnswering('10.50.1.1:7000', 's1,s2');
    assert.doesNotMatch(await holdfast(`${farm} ${check}`), /HF-PROTECT/);
    assert.match(await holdfast(`${farm} --check true`), /HF-PROTECT-011/);
    await sh(world.primary, "holdfast module update web -H '*'");
  });

  test('members that fail together keep serving, and one that fails alone closes', async () => {
    const former = await pids('web');
    await world.onBoth(spoil);
    await world.until(async () => assert.match(await world.inspected('web'), /keeps serving/));
    await sh(world.primary, 'sleep 6');
    await untilAnswering('10.50.1.1:7000', 's1,s2');
    assert.deepEqual(await pids('web'), former);
    await sh(world.standby, repair);
    await untilAnswering('10.50.1.1:7000', 's2');
    await holdfast('unprotect web');
    await world.lab.flood('s2', true);
  });

  test('a mirror whose command fails is restarted', async () => {
    const order =
      "protect till --vip 10.50.1.2 --timing vm --ignore /etc --check 'test -e /run/till'";
    await sh(world.primary, `holdfast ${order}`);
    await sh(world.primary, 'rm /run/till');
    await world.until(async () => void (await sh(world.primary, 'test -e /run/till')), 60_000);
    await untilAnswering('10.50.1.2:7001', 's1');
  });
});

/** Tests that the verdict stays true, and leaves a way out, while administrators work on a pair with PostgreSQL. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, test } from 'node:test';
import { dir, moduleFolder, runWitness, sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

describe('planned work on a database', {
  skip: lacksForSystemd('postgresql'),
  timeout: 900_000,
}, () => {
  const world = new World();
  const said = (line: string) => sh(world.primary, `holdfast ${line} 2>&1`, false);
  const onStandby = (script: string) => sh(world.standby, script);
  const risksAre = (texts: RegExp) =>
    world.until(async () => assert.match(await world.inspected(), texts));
  const library = 'cd /usr/lib/postgresql/*/lib';

  before(async () => {
    await world.up();
    await world.serve('postgresql');
  });
  beforeEach(() => world.untilProtected());
  after(() => world.down());

  test('a start ends an evacuation, but a refused order does not', async () => {
    const isEvacuated = async () =>
      (await world.cluster.client(world.standby).module('db')).evacuated;
    assert.match(await said('evacuate s2'), /s2 is evacuated/);
    assert.match(await said('restart db -H s2'), /HF-MIRROR-134/);
    assert.equal(await isEvacuated(), true);
    await onStandby('holdfast start db');
    assert.equal(await isEvacuated(), undefined);
  });

  test('evacuations and live drills judge the standby as it is now', async () => {
    await onStandby('iptables -A INPUT -p tcp --dport 5432 -j DROP');
    assert.match(await said('evacuate --dry-run'), /risk: .*firewall/);
    await onStandby('iptables -F INPUT');
    assert.match(await said('drill db --live --yes'), /passed/);
  });

  test('a failed rehearsal outlasts a live drill and a new installation, but not <drill>', async () => {
    const failure = /^the last drill on s2 has failed.*dict_snowball.*$/;
    await onStandby(`${library}; mv dict_snowball.so away`);
    assert.match(await said('drill db'), /on s2: failed/);
    assert.match(await said('swap db'), /HF-RISK-040/);
    await onStandby('holdfast swap db --force');
    await risksAre(failure);
    // The drill must not take the service back to the server that lacks the library.
    assert.match(await said('drill db --live --yes'), /HF-DRILL-061.*dict_snowball/);
    assert.match(await said('swap db'), /HF-RISK-040/);
    await onStandby(
      `holdfast stop db; holdfast module uninstall db; find ${dir} -mindepth 1 -delete`,
    );
    await sh(world.primary, 'holdfast module copy db -H s2; holdfast start db -H s2');
    await risksAre(failure);
    await onStandby(`${library}; mv away dict_snowball.so`);
    await world.onBoth(
      `sed -i '/<drill /d' ${moduleFolder}/conf/userconfig.xml; holdfast config db`,
    );
    assert.match(await said('drill db --live --yes'), /passed/);
  });

  test('a swap is refused while the standby could not store its new role', async () => {
    await onStandby('mount --bind -o ro /var/lib/holdfast /var/lib/holdfast');
    assert.match(await said('swap db'), /HF-RISK-040.*is read-only/);
    await onStandby('mount -o remount,bind,rw /var/lib/holdfast');
  });

  test('a swap is refused while postgresql.conf has a typing error', async () => {
    const file = `${dir}/data/postgresql.conf`;
    await sh(world.primary, `echo 'work_mme = 1' >>${file}`);
    await world.untilApplied();
    assert.match(await said('swap db'), /HF-RISK-040.*rejects its configuration/);
    await sh(world.primary, `sed -i /work_mme/d ${file}`);
  });

  test('a witness with a full disk is a risk, and nothing is moved until it has room', async () => {
    const records = '/var/lib/holdfast-witness/*/records';
    await sh(
      world.witness,
      `kill $(cat /run/witness.pid); mount -t tmpfs -o size=64k none ${records}`,
    );
    await risksAre(/cannot use the arbiter/);
    await sh(world.witness, runWitness);
    await world.until(() => sh(world.witness, `ls ${records}/db`));
    await world.untilProtected();
    await sh(world.witness, `cd ${records}; head -c 64k /dev/zero >.filler`, false);
    assert.match(await world.inspected(), /cannot use the arbiter.*its disk is full/);
    assert.match(await said('swap db'), /HF-MIRROR-137.*its disk is full/);
    assert.match(await said('evacuate s2'), /HF-EVACUATE-001.*its disk is full/);
    await sh(world.witness, `rm ${records}/.filler`);
    await world.untilProtected();
    await world.survivesPowerCut();
  });
});

/** Installs the package over an installation from source: that of the first version, and the unit of this one. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { LoadGenerator } from '../../src/lab/clients.ts';
import { packageRoot } from '../../src/system/version.ts';
import {
  afterCheck,
  assertServed,
  base,
  breakInstalled,
  farmWithClients,
  serving,
  statusOf,
  updateAlert,
  worked,
} from './agent-support.ts';
import { deb, DebianLab, type DebianServer, nextVersion, skip as needsRoot } from './servers.ts';

const builder = (await import(
  pathToFileURL(join(packageRoot, 'tools/lib/released-versions.mjs')).href
)) as {
  firstVersion(): string;
  whyNoFirstVersion(): string | undefined;
};
const skip = needsRoot || (builder.whyNoFirstVersion() ?? false);

describe('the package over an installation from source', { skip, timeout: 600_000 }, () => {
  let world: DebianLab;
  let server: DebianServer;
  let load: LoadGenerator;
  let keeper: string;

  before(async () => {
    const mounts = { '/opt/built': builder.firstVersion(), '/usr/bin/node': process.execPath };
    world = await DebianLab.up([{ applications: true, mounts }]);
    server = world.server(0);
    await server.sh(`mkdir /opt/holdfast; cd /opt/holdfast
      ln -s /opt/built/* .; rm bin dist package.json; mkdir dist
      cp -r /opt/built/bin /opt/built/package.json .; cp -r /opt/built/dist/programs dist
      ln -s /opt/holdfast/bin/holdfast /usr/local/bin/holdfast
      cp packaging/holdfast.service /etc/systemd/system/
      cp packaging/needrestart.conf /etc/needrestart/conf.d/holdfast.conf
      sed -i 's/^LimitNOFILE=.*/LimitNOFILE=4321/; s/holdfastd --/holdfastd --stop-timeout 77 --/' /etc/systemd/system/holdfast.service
      holdfast cluster init --node ${server.name} --lan net1=${server.address()}
      systemctl enable --now holdfast`);
    load = await farmWithClients([server]);
    keeper = await server.property('holdfast', 'MainPID');
  });
  after(() => world?.down());

  test('an agent that does not come up gives way to the one from source', async () => {
    await server.sh(`dpkg --unpack ${deb()}`);
    await breakInstalled(server, '9.0.0-throws', afterCheck("throw new Error('broken');"));
    const { code, said } = await server.attempt('dpkg --configure holdfast </dev/null');
    assert.equal(code, 0, said);
    assert.match(said, /HF-AGENT-061.*0\.1\.0 has taken over again/);
    assert.match(said, /no longer applies.*--stop-timeout 77/);
    assert.equal((await statusOf(server)).version, '0.1.0');
    await assertServed(load);
  });

  test('a good one takes over below the old holdfastd', async () => {
    const said = await server.install(nextVersion);
    assert.equal((await statusOf(server)).version, nextVersion, said);
    assert.equal(await server.property('holdfast', 'MainPID'), keeper);
    assert.match(await server.holdfast('--version'), new RegExp(nextVersion));
    await assertServed(load);
  });

  test('one that hangs gives way to the former package, whose agent raises the alert', async () => {
    await worked(server, await server.sh(`cat ${base}/current/release`));
    await breakInstalled(server, '9.0.0-hangs', afterCheck('setInterval(() => null, 1000);'));
    await server.sh(`${base}/installed/libexec/activate`);
    assert.match(await updateAlert(server), new RegExp(`9.0.0-hangs .* ${nextVersion}.*it hung`));
    await assertServed(load);
  });

  test('needrestart leaves the units of farms and mirrors alone, but not the others', async () => {
    await server.holdfast('module', 'install', 'mirror', '-m', 'db');
    const said = await server.sh(`
      sed -i 's/macro name="SERVICES" value=""/macro name="SERVICES" value="db"/' /etc/holdfast/modules/db/conf/userconfig.xml
      for unit in db@main other; do
        cp /bin/sleep /usr/bin/nap-$unit
        systemd-run --service-type=exec --unit=$unit /usr/bin/nap-$unit 600
        rm /usr/bin/nap-$unit
      done
      needrestart -r l -l 2>&1`);
    assert.match(said, /systemctl restart other\.service[^]*deferred[^]*db@main\.service/);
  });

  test('the next restart runs the package alone, with the settings of the administrator', async () => {
    await load.stop();
    await server.sh(`dpkg --install ${deb(nextVersion)}; systemctl stop holdfast
      rm -r /opt/holdfast; systemctl start holdfast`);
    await serving([server]);
    const pid = await server.property('holdfast', 'MainPID');
    assert.match(await server.sh(`readlink /proc/${pid}/exe`), /^\/usr\/lib\/holdfast\/releases\//);
    assert.equal(await server.property('holdfast', 'LimitNOFILE'), '4321');
    assert.equal(await server.property('holdfast', 'UnitFileState'), 'enabled');
  });
});

describe("the package beside a copy of this version's unit", { skip: needsRoot }, () => {
  const unit = '/etc/systemd/system/holdfast.service';
  const fromSource = readFileSync(join(packageRoot, 'packaging/holdfast.service'), 'utf8');
  let world: DebianLab;
  let server: DebianServer;

  before(async () => {
    world = await DebianLab.up([{}]);
    server = world.server(0);
  });
  after(() => world?.down());

  test('an installation replaces the unit', async () => {
    server.writeFile(unit, fromSource);
    await server.install();
    assert.match(await server.property('holdfast', 'ExecStart'), /path=\/usr\/lib\/holdfast\//);
    assert.ok(server.exists(`${unit}.from-source`));
  });

  test('a purge keeps the keys of a server that has returned to the source', async () => {
    await server.holdfast('cluster', 'init', '--lan', `net1=${server.address()}`);
    await server.sh('apt-get remove -y holdfast');
    const checksums = 'find /etc/holdfast/pki -type f -exec sha256sum {} + | sort';
    const keys = await server.sh(checksums);
    assert.notEqual(keys, '');
    server.writeFile(unit, fromSource);
    await server.sh('apt-get purge -y holdfast');
    assert.equal(await server.sh(checksums), keys);
  });
});

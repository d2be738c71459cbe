/** Installs what the demo and the tests need on a bare Debian, with the real apt, and compares its services. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { packageRoot } from '../../src/system/version.ts';
import { DebianLab, type DebianServer, fromSource, skip } from './servers.ts';

/** Fills the current folder with the packages that a server lacks, because it has no way out of its lab. */
const download = `
cat >status
mkdir partial
apt-get install -y -qq --download-only --no-install-recommends -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= \\
  -o Debug::NoLocking=1 -o APT::Sandbox::User=root -o "Dir::State::status=$PWD/status" -o "Dir::Cache::archives=$PWD" "$@"
dpkg-scanpackages . >Packages
chmod 755 .`;
const wanted = 'iptables nftables nginx-light postgresql postfix redis-server etcd-server bind9';
const install = 'sh /opt/holdfast/tools/lib/apt-install.sh';
const policy = '/usr/sbin/policy-rc.d';

describe('installing packages leaves the services as they were', { skip, timeout: 900_000 }, () => {
  let folder = '';
  let world: DebianLab | undefined;
  let server: DebianServer;

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'holdfast-debs-'));
    world = await DebianLab.up([{ mounts: { ...fromSource(packageRoot), '/packages': folder } }]);
    server = world.server(0);
    const input = server.readFile('/var/lib/dpkg/status');
    const args = ['-ec', download, 'sh', ...wanted.split(' ')];
    execFileSync('sh', args, { cwd: folder, input, stdio: 'pipe' });
    // Outside a lab, these run from boot. apt asks them to delay a shutdown.
    await server.sh('systemctl start dbus systemd-logind');
    server.writeFile('/etc/apt/sources.list', 'deb [trusted=yes] file:/packages ./\n');
    server.writeFile('/etc/dpkg/dpkg.cfg.d/unsafe', 'force-unsafe-io\n');
  });
  after(async () => {
    await world?.down();
    rmSync(folder, { recursive: true, force: true });
  });

  const services = (): Promise<string> =>
    server.sh(`
      systemctl list-unit-files --no-legend --state=enabled,enabled-runtime,masked,masked-runtime | cut -d' ' -f1
      systemctl list-units --no-legend --plain --type=service,socket,timer --state=active,activating,failed | cut -d' ' -f1
      find /etc/rc?.d -name 'S*' | sort
      find /usr/sbin -name 'policy-rc.d*' -exec cksum {} +
      ss -Hltun`);

  /** Runs a line that must end with this code and change no service. Returns what it said. */
  async function harmless(line: string, wantedCode = 0): Promise<string> {
    const former = await services();
    const { code, said } = await server.attempt(line);
    assert.equal(code, wantedCode, said);
    assert.equal(await services(), former);
    return said;
  }

  /** Builds a package that starts its service without asking, and then runs a line. Returns its path. */
  async function rude(name: string, then: string): Promise<string> {
    const dir = `/tmp/${name}`;
    const control = `Package: ${name}\nVersion: 1\nArchitecture: all\nMaintainer: test\nDescription: test\n`;
    const unit = '[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n';
    const script = `#!/bin/sh -e\nsystemctl enable --now ${name}\n${then}\n`;
    server.writeFile(`${dir}/DEBIAN/control`, control);
    server.writeFile(`${dir}/DEBIAN/postinst`, script, 0o755);
    server.writeFile(`${dir}/lib/systemd/system/${name}.service`, unit);
    await server.sh(`dpkg-deb --build ${dir}`);
    return `${dir}.deb`;
  }

  test('the packages of the demo are announced, and their services can be turned on', async () => {
    const said = await harmless('node /opt/holdfast/tools/packages.mjs lab demo');
    assert.match(said, /installs or updates: .* postgresql-common .*\n.*installing;/);
    assert.match(said, /left disabled: .*nginx\.service postgresql\.service/);
    assert.equal(await server.property('nginx', 'ExecMainStartTimestampMonotonic'), '0');
    await server.sh('systemctl enable --now nginx; curl -fs http://127.0.0.1/');
  });

  test('a running service and the policy of the machine stay', async () => {
    server.writeFile(policy, '#!/bin/sh\nexit 0\n', 0o755);
    await harmless(`${install} postfix etcd-server bind9`);
    await server.sh(`rm ${policy}`);
  });

  test('nothing is enabled where systemd does not run', async () => {
    await harmless(`unshare --mount sh -ec 'mount -t tmpfs none /run; ${install} redis-server'`);
  });

  test('an update enables nothing later', async () => {
    await harmless('apt-get install -y --reinstall redis-server');
  });

  test('Ctrl-C leaves no package half installed', async () => {
    const deb = await rude('interrupted', 'kill -INT -$(cat /run/group)');
    await harmless(`setsid --wait sh -c 'echo $$ >/run/group; exec ${install} ${deb}'`, 130);
    assert.equal(await server.sh('dpkg --audit'), '');
  });

  test('a package that fails leaves no service', async () => {
    const deb = await rude('failing', 'echo broken on purpose; false');
    assert.match(await harmless(`${install} ${deb}`, 1), /broken on purpose/);
  });
});

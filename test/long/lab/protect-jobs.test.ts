/** Tests that jobs, names and related units move with a service, on two servers with systemd and cron. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Host } from '../../../src/lab/host.ts';
import {
  jobsOn,
  onDisk,
  ProtectWorld,
  said,
  stateOf,
  unitFile,
} from '../../support/lab/protect.ts';
import { sh } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd, type SystemdHost } from '../../support/lab/systemd-host.ts';

const world = new ProtectWorld();
let s1: SystemdHost;
let s2: SystemdHost;

const addJob = (host: Host, user: string, line: string) =>
  sh(host, `{ crontab -u ${user} -l || true; echo '${line}'; } | crontab -u ${user} -`);
const untilJobs = (host: Host, user: string, pattern: RegExp) =>
  world.until(async () => assert.match(await sh(host, `crontab -u ${user} -l`), pattern), 20_000);

/** Installs a version of a package with a service and two jobs of root. dpkg gets no answers. */
const install = (version: number) =>
  world.onBoth(`cd $(mktemp -d); chmod 755 .; mkdir -p DEBIAN etc/cron.d etc/cron.daily lib/systemd/system
    printf '%s\\n' 'Package: press' 'Version: ${version}' 'Architecture: all' >DEBIAN/control
    printf '%s\\n' /etc/cron.d/press /etc/cron.daily/press >DEBIAN/conffiles
    echo '@yearly root echo table${version}' >etc/cron.d/press
    printf '%s\\n' '#!/usr/bin/python3' 'print("script${version}")' >etc/cron.daily/press
    chmod +x etc/cron.daily/press; touch lib/systemd/system/press.service
    dpkg-deb -b . /run/press.deb; dpkg -i /run/press.deb </dev/null`);

describe('what moves with a service', { skip: lacksForSystemd('cron') }, () => {
  before(async () => {
    await world.up();
    [s1, s2] = [world.primary, world.standby];
    await world.onBoth('rm -f /etc/cron.d/* /etc/cron.*ly/*; systemctl enable --now cron');
  });
  after(() => world.down());

  test('jobs run on the primary only, follow edits and upgrades, and are given back', async () => {
    await install(1);
    await world.onBoth('useradd -N -u 4100 press');
    await world.webServer('press', 8101, 'User=press');
    await addJob(s1, 'press', '@yearly echo first');
    await addJob(s2, 'press', '@yearly echo second');
    await addJob(s1, 'root', '@yearly du /var/lib/press');
    const output = await world.protect('press', 1);
    assert.match(output, /crontabs\/root mentions a replicated[^]*press is protected/);
    const ofPackage = (host: Host) =>
      sh(host, `echo $(cut -d' ' -f3- /etc/cron.d/press | sh; run-parts /etc/cron.daily)`);
    assert.equal(await jobsOn(s1, 'press'), 'first');
    assert.equal(
      (await jobsOn(s2, 'press')) + (await ofPackage(s2)),
      '',
      'a secondary runs no job',
    );

    await install(2);
    await sh(s1, 'holdfast checker off press');
    await addJob(s1, 'press', '@yearly echo later');
    await untilJobs(s1, 'press', /exit 0; echo later/);
    await sleep(6000);
    assert.doesNotMatch(await sh(s2, 'crontab -u press -l'), /later/, 'it follows in maintenance');
    await sh(s1, 'holdfast checker on press');
    await untilJobs(s2, 'press', /exit 0; echo later/);
    assert.equal(await ofPackage(s1), 'table2 script2');

    await addJob(s2, 'press', '@yearly echo stray');
    await sh(s1, `echo '@yearly press true' >/etc/cron.d/further`);
    await world.until(() => sh(s2, 'grep holdfast /etc/cron.d/further'), 20_000);
    assert.match(await sh(s2, 'crontab -u press -l'), /stray/, 'an edit must not be overwritten');
    await untilJobs(s2, 'press', /exit 0; echo stray/);
    await sh(
      s1,
      `printf '%s\\n' [Service] User=press ExecStart=/usr/local/bin/fold-up >/etc/systemd/system/fold.service
      ${unitFile('fold.timer', '[Timer]', 'OnCalendar=yearly')}
      printf '%s\\n' '#!/bin/sh -e' '. /etc/fold' 'echo | xz >/dev/null' >/usr/local/bin/fold-up
      chmod +x /usr/local/bin/fold-up; touch /etc/fold; systemctl enable --now fold.timer`,
    );
    const risks = await world.inspected('press');
    for (const one of [/crontabs\/press have changed/, /fold.timer works/, /uses \S+fold-up/])
      assert.match(risks, one);
    const pid = await s1.property('press', 'MainPID');
    assert.match(await said(s2, 'protect press'), /Disable fold.timer[^]*press is protected/);
    assert.equal(await s1.property('press', 'MainPID'), pid);
    assert.equal(await stateOf(s2, 'fold.timer'), 'disabled inactive');
    await sh(s2, 'systemctl start fold');
    assert.match(await said(s1, 'files press --json'), /"\/etc\/fold"[^]*"xz-utils"/);

    assert.match(await said(s1, 'unprotect press'), /runs on s1/);
    assert.equal(await sh(s1, 'crontab -u press -l'), '@yearly echo first\n@yearly echo later');
    assert.equal(await sh(s2, 'crontab -u press -l'), '@yearly echo second');
    assert.equal(await stateOf(s1, 'fold.timer'), 'enabled active');
    for (const host of [s1, s2])
      assert.equal(await sh(host, `dpkg --verify press; dpkg-divert --list '*press'`), '');
  });

  test('after a power cut, the job, the host name and a generated unit are on the other server only', async () => {
    const generator = '/etc/systemd/system-generators/mill';
    await world.onBoth(`useradd -N -u 4101 mill; ${onDisk('/var/lib/mill')}
      echo '10.50.0.1 s1.example.test s1' >>/etc/hosts; echo '10.50.0.2 s2' >>/etc/hosts
      hostname >/etc/mailname
      cat >${generator} <<'END'\n#!/bin/sh
        cd $1; mkdir -p multi-user.target.wants; ln -s ../mill.service multi-user.target.wants/
        printf '%s\\n' [Service] User=mill StateDirectory=mill WorkingDirectory=/var/lib/mill \\
          ProtectHostname=yes NoNewPrivileges=yes 'ExecStartPre=sh -c "cat /etc/mailname; mkdir -p node@$(hostname)"' \\
          'ExecStart=sh -c "exec python3 -m http.server -d node@$(hostname) 8102"' >mill.service\nEND
      chmod +x ${generator}; systemctl daemon-reload; systemctl start mill`);
    await sh(s1, 'echo flour >/var/lib/mill/node@s1/v');
    await world.untilServed('10.50.0.1:8102/v', 'flour');
    await addJob(s1, 'mill', '* * * * * cp /etc/hostname /var/lib/mill/node@$(hostname)/job');
    await addJob(s1, 'mill', '@yearly echo ground');
    assert.match(await world.protect('mill', 2), /host name s1 on both[^]*\/etc\/mailname differs/);
    assert.match(await said(s1, 'sync mill --copy /etc/mailname'), /mill is protected/);
    assert.equal(await sh(s2, 'cat /etc/mailname'), 's1');
    await s1.power();
    await world.untilServed('10.50.1.2:8102/v', 'flour');
    const names = await sh(s2, `holdfast-env-mill sh -c 'hostname -f; hostname -i'`);
    assert.equal(names, 's1.example.test\n10.50.0.2');
    await s1.boot();
    assert.equal(await s1.property('mill', 'WantedBy'), '', 'mill must leave the boot');
    assert.equal(await stateOf(s1, 'mill'), 'generated inactive');
    assert.equal(await jobsOn(s1, 'mill'), '');
    await world.rejoin(s1);
    await world.untilServed('10.50.1.2:8102/job', 's2', 90_000);
    assert.match(await said(s2, 'unprotect mill'), /runs on s2[^]*needs the host name s1/);
    await world.untilServed('10.50.0.2:8102/v', 'flour');
    assert.deepEqual([await jobsOn(s1, 'mill'), await jobsOn(s2, 'mill')], ['', 'ground']);
    assert.deepEqual(await Promise.all([s1, s2].map((one) => one.property('mill', 'WantedBy'))), [
      '',
      'multi-user.target',
    ]);
  });

  test('a static program with data named after the host is refused, and a socket brings its unit', async () => {
    await world.webServer('kiln', 8103);
    const listen = `import socket; s = socket.socket(socket.AF_UNIX); s.bind('/var/lib/kiln/milter'); s.listen(); s.accept()`;
    await world.onBoth(`${unitFile('milter.service', '[Service]', `ExecStart=/usr/bin/python3 -c "${listen}"`)}
      mkdir /var/lib/kiln/of-$(hostname); systemctl start milter`);
    await world.until(() => sh(s1, 'test -S /var/lib/kiln/milter'));
    assert.match(await world.protect('kiln --dry-run', 3), /HF-PROTECT-060.*busybox does not ask/);
    assert.match(
      await world.protect('kiln --dry-run --ignore /var/lib/kiln/of-s1', 3),
      /units +milter.service, kiln.service[^]*nothing was changed$/,
    );
  });

  test('a backend that the configuration names is a risk until it moves too', async () => {
    await world.onBoth(`useradd -N -u 4105 site; mkdir /etc/site
      printf 'proxy_pass http://%s;\\n' 127.0.0.1:8106 localhost:8107 >/etc/site/main`);
    await world.webServer('site', 64_105, 'User=site', 'ConfigurationDirectory=site');
    await world.webServer('pages', 8106, 'User=site');
    await world.webServer('gauge', 8107);
    const output = await world.protect('site', 5);
    assert.match(output, /checks +port 64105[^]*`holdfast protect site pages.service`/);
    assert.doesNotMatch(output, /gauge/);
    assert.match(await said(s1, 'protect site pages.service'), /site is protected/);
    await sh(s1, 'holdfast swap site');
    await world.untilServed('10.50.1.5:8106/v', 's1');
    await sh(s1, 'holdfast unprotect site');
  });

  test("a directory in the command line is data if the unit's user owns it", async () => {
    const start = 'ExecStart=/bin/busybox httpd -f -p 8108 -h /mnt/vault';
    await world.onBoth(`useradd -N -u 4108 vault; install -d -o vault /mnt/vault`);
    await world.webServer('vault', 8108, 'User=vault', 'ExecStart=', start);
    assert.match(await world.protect('vault --dry-run', 6), /\/mnt\/vault \(named in the unit\)/);
  });

  test('a UDP service is protected only if it replies from the virtual IP', async () => {
    const echo = (addr: string) =>
      `${unitFile(
        'echo.service',
        '[Service]',
        `ExecStart=/usr/bin/python3 -c "import socket; s = socket.socket(type=2); s.bind(('${addr}', 3478)); [s.sendto(*s.recvfrom(99)) for _ in range(999)]"`,
      )} systemctl daemon-reload`;
    await world.onBoth(`${echo('')}; systemctl start echo`);
    await world.until(() => sh(s1, 'ss -uln | grep :3478'));
    assert.match(await world.protect('echo', 4), /echo is at risk\n.*nothing is replicated/);
    await sh(s1, 'holdfast risk accept HF-RISK-146 echo');
    assert.match(await said(s1, 'risk list echo'), /echo is protected[^]*from UDP port 3478/);
    await sh(s1, 'mv /usr/sbin/nft /usr/sbin/nft.away; nft.away flush ruleset');
    await world.until(async () => assert.match(await said(s1, 'risk list echo'), /HF-PATH-020/));
    await sh(s1, 'mv /usr/sbin/nft.away /usr/sbin/nft');
    await world.onBoth(echo('10.50.1.4'));
    await sh(s1, 'holdfast restart echo');
    await world.untilProtected('echo');
    await sh(
      s2,
      `nft 'add table inet t; add chain inet t in { type filter hook input priority 0; }
      add rule inet t in udp dport 3478 drop'`,
    );
    assert.match(await world.inspected('echo'), /firewall admits no connections to port 3478/);
  });
});

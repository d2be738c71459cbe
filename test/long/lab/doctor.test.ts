/** Tests `holdfast doctor` on a running mirror, and on a server that is in no cluster. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { DoctorReport } from '../../../src/contract/doctor.ts';
import type { Host } from '../../../src/lab/host.ts';
import { readZip } from '../../../src/module/zip.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import { agentCommand, skip } from '../../support/lab/support.ts';

const holdfast = [process.execPath, join(packageRoot, 'dist/programs/holdfast.js')];
const run = (host: Host, words: readonly string[], input = '') =>
  host.exec([...holdfast, ...words], { check: false, timeoutMs: 300_000, input });

/** Returns the exit code, the report, and a line for each finding that has not passed. */
async function doctor(host: Host, ...words: string[]) {
  const { code, stdout, stderr } = await run(host, ['doctor', '--json', '-t', '150', ...words]);
  assert.equal(stderr, '');
  const report = JSON.parse(stdout) as DoctorReport;
  const lines = report.findings
    .filter(({ level }) => level !== 'ok')
    .map(({ level, node, reason, text }) => `${level} ${node} ${reason?.code} ${text}`);
  return { code, report, said: lines.join('\n') };
}

function unpack(file: string): string {
  const entries = readZip(readFileSync(file), { entries: 1000, bytes: 1 << 26 });
  return entries.map(({ name, data }) => `== ${name}\n${Buffer.from(data).toString()}`).join('\n');
}

describe('holdfast doctor', { skip, timeout: 900_000 }, () => {
  let mirror: Pair;
  let a: Host;
  let b: Host;
  let fresh: Host;

  before(async () => {
    mirror = await Pair.up({
      arbiter: 'directory',
      lans: 2,
      more: ['fresh'],
      edit: (xml) =>
        xml
          .replace('%TIMING%', 'vm')
          .replace('</user>', '<var name="PASSWORD" value="first-plum"/></user>'),
    });
    ({ a, b } = mirror);
    fresh = mirror.lab.host('fresh');
    await fresh.keep(dir);
    await mirror.ready();
  });
  after(async () => mirror?.down());

  test('a suitable new server passes, and nothing is left on it', async () => {
    const { code, said, report } = await doctor(
      fresh,
      '--dir',
      `${dir}/db`,
      '--peer',
      a.address(0, 6),
    );
    assert.equal(code, 0, said);
    const passed = report.findings.filter(({ level }) => level === 'ok').map(({ check }) => check);
    for (const check of ['kernel', 'filter', 'fuse', 'filesystem', 'ports', 'mtu'])
      assert.ok(passed.includes(check), check);
    assert.deepEqual(readdirSync(fresh.path(dir)), []);
  });

  test('an unsuitable one learns of each fault', async () => {
    const script = 'require("net").createServer().listen(9453, () => console.log("up"))';
    const { child } = await fresh.spawn([process.execPath, '-e', script]);
    await once(child.stdout ?? assert.fail(), 'data');
    await fresh.exec([
      'nft',
      'add table inet t; add chain inet t i { type filter hook input priority 0; }; add rule inet t i tcp dport 9454 drop',
    ]);
    const confined = ['setpriv', '--bounding-set=-sys_admin,-bpf', '--inh-caps=-all'];
    const { code, stdout } = await fresh.exec(
      [...confined, ...holdfast, 'doctor', '--dir', '/run'],
      { check: false, timeoutMs: 120_000 },
    );
    assert.equal(code, 2, stdout);
    assert.match(
      stdout,
      /^HOLDFAST CRITICAL - fresh: .* \| ok=\d+ warning=1 critical=4 unknown=0\n/,
    );
    for (const number of ['011', '012', '013', '020', '028'])
      assert.match(stdout, new RegExp(`HF-DOCTOR-${number}\\]\\n +hint: `));
  });

  test('a cluster passes once it has a channel and a backup, and its module notices nothing', async () => {
    const moves = async () =>
      (await mirror.cluster.client(a).events({ limit: 1000, module })).findLast(
        ({ kind }) => kind === 'transition',
      )?.seq;
    const writer = await mirror.writer(a);
    const lastMove = await moves();
    const first = await doctor(b, '--dir', dir);
    assert.equal(first.code, 1, first.said);
    assert.match(first.said, /HF-DOCTOR-014[^]*HF-DOCTOR-040[^]*HF-DOCTOR-042/);
    assert.equal(await moves(), lastMove);
    await mirror.goesOn(writer);
    writer.process.kill('SIGKILL');
    const client = mirror.cluster.client(b);
    await client.applyClusterXml(
      (await client.clusterXml()).replace(
        '</cluster>',
        '<alerts><exec path="/bin/true"/></alerts></cluster>',
      ),
    );
    await mirror.cluster.cli(a, ['cluster', 'backup', '/run/backup']);
    const { code, said, report } = await doctor(b);
    assert.equal(code, 0, said);
    assert.equal(report.modules[0]?.protection?.verdict, 'protected');
  });

  test('a new risk is named at once', async () => {
    await mirror.cluster.client(b).failover(module, false);
    const { code, stdout } = await run(a, ['doctor', module, '-q']);
    await mirror.cluster.client(b).failover(module, true);
    assert.match(stdout, /^HOLDFAST WARNING - db: .*s2.*\n$/);
    assert.equal(code, 1);
    assert.equal((await run(a, ['doctor', 'other'])).code, 3);
  });

  test('a path that loses large packets, and closed ports on the spare network', async () => {
    const rules = ['meta length > 1400', 'tcp dport 9454'].map(
      (rule) => `add rule inet t i iifname ${b.device(1)} ${rule} drop`,
    );
    await b.exec([
      'nft',
      `add table inet t; add chain inet t i { type filter hook input priority 0; }; ${rules.join('; ')}`,
    ]);
    const { said } = await doctor(a);
    await b.exec(['nft', 'delete table inet t']);
    assert.match(
      said,
      /warning s1 HF-DOCTOR-023 eth1 has an MTU of 1500, but packets of more than \d+ bytes/,
    );
    assert.match(said, /warning s1 HF-DOCTOR-021 TCP port 9454 of s2/);
  });

  test('the archive has the logs of all servers, and none of their secrets', async () => {
    const must = async (words: string, input = ''): Promise<string> => {
      const { code, stdout, stderr } = await run(a, words.split(' '), input);
      assert.equal(code, 0, stderr);
      return stdout;
    };
    a.writeFile('/run/oidc', 'oidc-olive');
    await must('alert secret mail', 'mail-mango');
    await must(
      `console oidc https://${fresh.address()} --client-id c --client-secret-file /run/oidc --role g=admin`,
    );
    const link = /\S+#invite=(\S+)/.exec(await must('console invite Ann')) ?? assert.fail();
    const { token } = await mirror.cluster.client(a).issueToken();
    const xml = a.readFile(`/etc/holdfast/modules/${module}/conf/userconfig.xml`);
    for (const host of [b, a]) await mirror.cluster.client(host).command(module, 'stop');
    for (const host of [b, a])
      await mirror.cluster
        .client(host)
        .applyConfig(module, xml.replace('first-plum', 'second-pear'));
    b.writeFile('/etc/holdfast/fence/s1.conf', 'password=only-on-s2\n');
    const secrets = [
      'mail-mango',
      'oidc-olive',
      'first-plum',
      'second-pear',
      'only-on-s2',
      token,
      b.readFile('/etc/holdfast/pki/cluster.secret').trim(),
    ];
    b.writeFile(
      '/var/log/holdfast/replica-planted.log',
      `it printed ${secrets.join(' ')} ${link[0]}\n${b.readFile('/etc/holdfast/pki/node.key')}`,
    );
    const { code, said } = await doctor(a, '--bundle', '/run/report.zip');
    assert.match(said, /^critical null HF-RISK-001/);
    assert.equal(code, 2);
    const text = unpack(a.path('/run/report.zip'));
    assert.deepEqual(
      [...secrets, link[1] ?? '', 'PRIVATE KEY'].filter((one) => text.includes(one)),
      [],
    );
    assert.match(
      text,
      /== doctor.json[^]*== s1\/log\/holdfast.log[^]*== s2\/.*planted.log\nit printed \[removed\]/,
    );
    assert.equal(statSync(a.path('/run/report.zip')).mode & 0o777, 0o600);
  });

  test('without its agent, a server still checks itself and the other one', async () => {
    a.kill(/holdfastd/);
    a.kill(agentCommand);
    const { code, said, report } = await doctor(a, '--bundle', '/run/dead.zip');
    assert.equal(code, 2);
    assert.match(said, /critical s1 HF-DOCTOR-003/);
    assert.deepEqual(
      report.findings.filter(({ check }) => check === 'kernel').map(({ node }) => node),
      ['s1', 's2'],
    );
    assert.match(unpack(a.path('/run/dead.zip')), /== s2\/status.json[^]*== s1\/log\/holdfast.log/);
  });

  test('a server without power is critical, and the archive says that it is missing', async () => {
    await a.power();
    const { said } = await doctor(b, '--bundle', '/run');
    const archive = readdirSync(b.path('/run')).find((name) => name.startsWith('holdfast-doctor-'));
    assert.match(said, /critical s1 HF-DOCTOR-003[^]*note s1 HF-DOCTOR-050/);
    assert.doesNotMatch(said, /HF-DOCTOR-04[23]/);
    assert.match(unpack(b.path(`/run/${archive}`)), /== s1\/missing.txt/);
  });
});

/** Tests a mirror with a bucket as its arbiter, as an operator sets it up and looks after it. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { withArbiter } from '../../../src/config/arbiter-text.ts';
import type { Invitation } from '../../../src/contract/answers/users.ts';
import type { Protection } from '../../../src/contract/protection.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { addBucket, LabBucket } from '../../support/arbiter/lab-bucket.ts';
import { credentials, keyId, noStores, secretKey } from '../../support/arbiter/stores.ts';
import { assertLooksWell } from '../../support/console/looks.ts';
import { accept, Visitor } from '../../support/console/visitor.ts';
import { module, Pair } from '../../support/lab/pair-support.ts';
import { agentCommand, eventually, skip } from '../../support/lab/support.ts';

const file = '/etc/holdfast/cluster.xml';
const newKey = 'another/made+up+key0for0rotation';

/** Runs a command, and returns its exit code and everything that it prints. */
async function holdfast(host: Host, line: string, input = ''): Promise<string> {
  const program = join(packageRoot, 'dist/programs/holdfast.js');
  const argv = ['sh', '-c', 'cat | "$@"', 'sh', process.execPath, program, ...line.split(' ')];
  const { code, stdout, stderr } = await host.exec(argv, { input, check: false });
  return `${code} ${stdout}${stderr}`;
}

describe('a mirror with a bucket', { skip: skip || noStores, timeout: 600_000 }, () => {
  let pair: Pair;
  let a: Host;
  let b: Host;
  let good: LabBucket;
  let bad: LabBucket;

  before(async () => {
    pair = await Pair.up({ arbiter: 'bucket' });
    assert.ok(pair.bucket !== null);
    ({ a, b, bucket: good } = pair);
    [bad] = await Promise.all([LabBucket.up(pair.lab.host('wit'), 'rclone'), pair.ready()]);
  });
  after(async () => pair?.down());

  const client = (host: Host) => pair.cluster.client(host);
  const inForce = () => Promise.all([a, b].map((host) => client(host).clusterXml()));
  const setBucket = (url: string, key = credentials) =>
    holdfast(b, `cluster arbiter bucket url=${url} --credentials -`, key);

  /** Waits until the risks that concern the arbiter match. */
  async function risksAre(wanted: RegExp): Promise<void> {
    const call = { method: 'POST', path: `/modules/${module}/inspect`, json: {} } as const;
    let last = '';
    const look = async () => {
      const { risks } = await client(b).ask<Protection>(call);
      last = risks.flatMap(({ text }) => (text.includes('arbiter') ? text : [])).join('\n');
      return wanted.test(last) || null;
    };
    await eventually('the risks', look, 30_000).catch(() => assert.fail(`the risks are: ${last}`));
  }

  test('the command and the API refuse a bad store', async () => {
    const former = await inForce();
    const xml = withArbiter(a.readFile(file), { type: 'bucket', url: bad.url });
    for (const scope of ['cluster', 'node'] as const) {
      await assert.rejects(client(b).applyClusterXml(xml, scope, true), { code: 'HF-BUCKET-001' });
    }
    assert.match(await setBucket(bad.url), /^[1-9].*HF-BUCKET-001.*could allow two primaries/);
    assert.match(await setBucket(good.url, `${keyId} wrong`), /HF-BUCKET-002.*Signature/);
    assert.match(await setBucket(good.url, secretKey), /HF-BUCKET-005/);
    const unknown = await holdfast(a, `cluster arbiter bucket url=${good.url} secret=unknown`);
    assert.match(unknown, /HF-BUCKET-003/);
    assert.deepEqual(await inForce(), former);
    await risksAre(/^$/);
  });

  test('both servers race for a bucket that is set again', async () => {
    const said = await holdfast(a, `cluster arbiter bucket url=${good.url}`);
    assert.match(said, /^0 the arbiter is already bucket/);
    assert.doesNotMatch(said, /HF-BUCKET-00[78]/);
  });

  test('a store that only one server reaches is refused', async (t) => {
    const former = await inForce();
    const rule = 'chain out { type filter hook output priority 0; tcp dport 9000 reject; }';
    await b.exec(['nft', `table inet closed { ${rule}; }`]);
    t.after(() => b.exec(['nft', 'delete table inet closed']));
    const said = await holdfast(a, `cluster arbiter bucket url=${good.url}/other`);
    assert.match(said, /HF-BUCKET-002.*s2 cannot use/);
    assert.deepEqual(await inForce(), former);
  });

  test('a bad store in a file that was edited by hand does not come into force', async () => {
    const former = b.readFile(file);
    b.writeFile(file, former.replace(good.url, bad.url));
    b.kill(agentCommand);
    await eventually('the alert', async () => {
      const status = await client(b)
        .status()
        .catch(() => null);
      return status?.alerts.find(({ message }) => message.includes('HF-BUCKET-001')) ?? null;
    });
    assert.deepEqual(await inForce(), [former, former]);
    await client(a).applyClusterXml(former);
    await pair.settled();
  });

  test('the console refuses a bad store, and moves to a good one', async (t) => {
    const visitor = await Visitor.open(pair.lab.host('clients'));
    t.after(() => visitor.close());
    const call = {
      method: 'POST',
      path: '/people/admin/invitation',
      json: { role: 'admin' },
    } as const;
    const { secret } = await client(b).ask<Invitation>(call);
    const page = await (await visitor.newPerson()).newPage();
    await accept(page, `https://${b.address()}:9443/#invite=${secret}`, 'a horse that staples');
    await page.goto(new URL('#/cluster', page.url()).href);
    const button = (name: string) => page.getByRole('button', { name, exact: true });
    await button('Choose another arbiter').click();
    await page.getByLabel('Access key ID').fill(keyId);
    await page.getByLabel('Secret key').fill(secretKey);
    await page.getByLabel('URL of the bucket').fill(bad.url);
    await button('Apply on all servers').click();
    await page.getByText(/could allow two primaries/).waitFor();
    await assertLooksWell(page, 'cluster-bucket');
    const stored = await page.evaluate<string>('JSON.stringify([sessionStorage, localStorage])');
    assert.ok(!stored.includes(secretKey));
    await page.getByLabel('URL of the bucket').fill(`${good.url}/site`);
    await button('Apply on all servers').click();
    await button('Choose another arbiter').waitFor();
    for (const xml of await inForce()) assert.match(xml, /\/site" secret="bucket-2"/);
    await risksAre(/^$/);
    assert.match(await holdfast(a, 'alert secret bucket-2 --remove'), /HF-BUCKET-004/);
    assert.match(await holdfast(a, `cluster arbiter bucket url=${good.url} secret=bucket`), /^0/);
    await risksAre(/^$/);
  });

  test('a deleted record is written again', async () => {
    const incarnation = async () => (await pair.status(b)).pair?.record?.incarnation ?? 0;
    const former = await incarnation();
    await pair.sh(pair.lab.host('wit'), `rm -r ${good.folder}/data/arbiter/*/${module}`);
    await eventually('a new record', async () => (await incarnation()) > former || null);
    await pair.settled();
    await risksAre(/^$/);
  });

  test('a store that has turned bad decides no takeover until it is set again', async () => {
    const writer = await pair.writer(a);
    await pair.goesOn(writer);
    good.setFault('ignores conditions');
    await risksAre(/s2 cannot use the arbiter: the store is no longer trusted/);
    assert.match(await holdfast(b, `doctor ${module}`), /no\s+longer\s+trusted/);
    const again = `cluster arbiter bucket url=${good.url}`;
    assert.match(await holdfast(b, again), /HF-BUCKET-001/);
    await a.power();
    await eventually(
      'the refusal',
      async () => (await pair.status(b)).pair?.arbiter.why.includes('no longer trusted') || null,
    );
    assert.equal((await pair.status(b)).state, 'SECOND');
    good.setFault(null);
    // The server with the key of the cluster CA is off, but cluster.xml need not change.
    assert.match(await holdfast(b, again), /^0 the arbiter is already bucket/);
    await pair.becomes(b, 'ALONE Ready');
    await pair.assertWritten(b, writer.last());
    await pair.boot(a);
    await pair.cluster.connected();
    // It also counts if an attribute changes.
    assert.match(await holdfast(b, `${again} region=eu-test-1`), /^0/);
    await pair.settled();
    await risksAre(/^$/);
  });

  test('a new key reaches both servers, and no key is in a log', async () => {
    const csv = `\ufeffAccess key ID,Secret access key\r\n${keyId},${newKey}\r\n`;
    assert.match(await holdfast(b, 'alert secret bucket', csv), /HF-BUCKET-002/);
    good.kill('SIGKILL');
    await good.start([`MINIO_ROOT_PASSWORD=${newKey}`]);
    await risksAre(/replace the credentials/);
    assert.match(
      await holdfast(b, 'alert secret bucket', csv),
      /^0 the secret bucket has been stored/,
    );
    await risksAre(/^$/);
    for (const host of [a, b]) {
      const folders = '/etc/holdfast /var/lib/holdfast /var/log/holdfast';
      const { stdout } = await pair.sh(host, `grep -rlF -e ${secretKey} -e ${newKey} ${folders}`);
      assert.match(stdout, /^(\/var\/lib\/holdfast\/alert-settings\.json\S*\n)+$/);
      assert.doesNotMatch(readFileSync(host.agentLog, 'utf8'), /made[/+]up/);
    }
    await b.power();
    await pair.becomes(a, 'ALONE Ready');
    await pair.boot(b);
    await pair.settled();
  });

  test('a store on one of the two servers is a risk', async () => {
    const own = await LabBucket.up(b);
    assert.match(
      await setBucket('http://127.0.0.1:9001/arbiter'),
      /HF-BUCKET-002.*this server itself/,
    );
    assert.match(await setBucket(own.url), /^0/);
    await risksAre(/^the arbiter is on the disk of s2[^\n]*$/);
  });
});

test('a server that joins later gets the bucket and its key', {
  skip: skip || noStores,
}, async (t) => {
  const lab = await Lab.up({ hosts: ['s1', 's2', 'store'] });
  t.after(() => lab.down());
  const cluster = await LabCluster.start(lab, {}, ['s1']);
  const { url } = await addBucket(cluster, lab.host('store'));
  const { joinLine } = await cluster.client(lab.host('s1')).issueToken();
  const joiner = lab.host('s2');
  await cluster.cli(joiner, [...joinLine.split(' ').slice(1), '--node', 's2']);
  await cluster.startAgent(joiner);
  const passes = async () =>
    (await holdfast(joiner, `cluster arbiter bucket url=${url}`)).startsWith(
      '0 the arbiter is already',
    ) || null;
  await eventually('the store to pass its test on both servers', passes);
});

/** Tests `journaldir` as an administrator meets it. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { checkJournal } from '../../../src/doctor/platform.ts';
import { dir, module as name, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const folder = '/run/journals';

test('a server waits for the device of its journal', { skip, timeout: 300_000 }, async (t) => {
  const edit = (xml: string) => xml.replace('<rfs', `<rfs journaldir="${folder}"`);
  const mirror = await Pair.up({ arbiter: 'directory', edit });
  t.after(() => mirror.down());
  const { a, b, cluster } = mirror;
  await assert.rejects(cluster.client(a).prim(name, false), { code: 'HF-MIRROR-193' });
  await Promise.all([a.keep(folder), b.keep(folder)]);
  await mirror.ready();
  await mirror.sh(a, `echo kept >${dir}/file && sync ${dir}/file`);

  await Promise.all([a.power(), b.power()]);
  await mirror.boot(b);
  await mirror.becomes(b, 'WAIT NotReady');
  await assert.rejects(cluster.client(b).prim(name, false), { code: 'HF-MIRROR-192' });
  assert.equal((await cluster.client(b).module(name)).pair?.needsJournal, true);
  await b.keep(folder);
  await mirror.becomes(b, 'ALONE Ready');
  assert.equal((await mirror.sh(b, `cat ${dir}/file`)).stdout, 'kept\n');

  // The other server gets a new, empty device.
  await mirror.boot(a);
  await a.exec(['mkdir', '-p', folder]);
  await mirror.becomes(a, 'WAIT NotReady');
  assert.equal((await cluster.client(a).module(name)).pair?.needsJournal, undefined);
  await cluster.cli(a, ['second', 'fullsync', name]);
  await mirror.becomes(a, 'SECOND Ready');

  await eventually('the risk of a folder that is only in memory', async () => {
    const { protection } = await cluster.client(a).module(name);
    return protection?.risks.find(({ text }) => text.includes(`${folder} is in memory`)) ?? null;
  });

  await cluster.cli(a, ['stop', name]);
  await mirror.becomes(a, 'STOP NotReady');
  assert.match((await mirror.sh(a, `ls ${folder}`)).stdout, /^holdfast-journal-\S+\n$/);
  await cluster.cli(a, ['module', 'uninstall', name]);
  assert.equal((await mirror.sh(a, `ls ${folder}`)).stdout, '');
});

test('the doctor reports a folder that is volatile, missing, too small or without its journal', async () => {
  assert.equal((await checkJournal('/dev/shm', 1, null)).reason?.code, 'HF-DOCTOR-018');
  assert.match((await checkJournal('/dev/shm/missing', 1, null)).text, /no such file/i);
  assert.match((await checkJournal('/dev/shm', 2 ** 60, null)).text, /has no room/);
  assert.match((await checkJournal('/dev/shm', 1, '/dev/shm/missing')).text, /no such file/i);
});

test('the doctor wants room beside a journal only if its size changes', async (t) => {
  const place = mkdtempSync('/dev/shm/holdfast-test-');
  t.after(() => rmSync(place, { recursive: true }));
  const { blocks, bsize } = statfsSync(place);
  const [file, bytes] = [`${place}/journal`, 2 * blocks * bsize];
  writeFileSync(file, '');
  truncateSync(file, bytes + 4096);
  assert.equal((await checkJournal(place, bytes, file)).reason?.code, 'HF-DOCTOR-018');
  assert.match((await checkJournal(place, bytes + 2 ** 20, file)).text, /has no room/);
});

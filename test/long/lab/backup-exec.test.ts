/** Tests `holdfast backup exec` with tar and borg, as an operator would use it. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import type { Host } from '../../../src/lab/host.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import { patient, sh, until } from '../../support/lab/rehearsal.ts';
import { skip as noLab } from '../../support/lab/support.ts';

const skip = existsSync('/usr/bin/borg') ? noLab : 'needs borgbackup';
const exec = `holdfast backup exec ${module}`;
const borg = 'env BORG_BASE_DIR=/run/borg-home BORG_REPO=/run/borg borg';

const attempt = (host: Host, script: string) =>
  host.exec(['sh', '-c', script], { check: false, timeoutMs: 60_000 });

describe('backup exec', { skip, timeout: 300_000 }, () => {
  let pair: Pair;
  const appears = (path: string) => until(path, async () => pair.b.exists(path));

  before(async () => {
    pair = await Pair.up({ edit: patient });
    await pair.ready();
    await sh(pair.a, `cd ${dir}; head -c 3M /dev/urandom >kept; cp kept lost; sync lost`);
  });
  after(() => pair?.down());

  test('gives tar the moment at which it began, also in its working directory', async () => {
    await sh(pair.b, 'mkfifo /run/go');
    const tar = `sh -c 'touch /run/began; cat /run/go; tar -c .'`;
    const sum = sh(pair.b, `cd ${dir}; ${exec} -- ${tar} | tar -xO ./lost | cksum`);
    await appears('/run/began');
    await sh(pair.a, `echo wrong >${dir}/lost; rm ${dir}/lost`);
    await until('the removal', async () => !pair.b.exists(`${dir}/lost`));
    await sh(pair.b, ': >/run/go');
    assert.equal(await sum, await sh(pair.a, `cksum <${dir}/kept`));
  });

  test('passes on input, arguments, variables and the exit code, and adds nothing', async () => {
    const script = `sh -c 'wc -c; printf "[%s]" "$A" "$@"; exit 7' sh --json 'a b' '' -- -h`;
    const input = '(sleep 1; head -c 1M /dev/zero)';
    const { code, stdout, stderr } = await attempt(pair.b, `${input} | A=1 ${exec} -- ${script}`);
    assert.deepEqual([code, stdout, stderr], [7, '1048576\n[1][--json][a b][][--][-h]', '']);
  });

  test('passes on a signal, and waits for the command', async () => {
    const script = `trap "exit 9" TERM; touch /run/trap; while sleep 0.1; do :; done`;
    const stop = 'until [ -e /run/trap ]; do sleep 0.1; done; kill $!; wait $!';
    assert.equal((await attempt(pair.b, `${exec} -- sh -c '${script}' & ${stop}`)).code, 9);
  });

  test('names the moment on a terminal, whose Ctrl-C arrives once', async () => {
    const count = `$SIG{INT} = sub { print "interrupted\\n" }; open F, ">/run/key"; sleep; sleep 1`;
    pair.b.writeFile('/run/count.pl', count);
    const keys = "(until [ -e /run/key ]; do sleep 0.1; done; sleep 0.5; printf '\\3')";
    const command = `exec ${exec} -- perl /run/count.pl`;
    const shown = await sh(pair.b, `${keys} | script -qec '${command}' /dev/null`);
    assert.match(shown, /The command sees \/run\/data as of /);
    assert.equal(shown.match(/interrupted/g)?.length, 1);
  });

  test('runs only on the standby, and names it elsewhere', async () => {
    const { code, stderr } = await attempt(pair.a, `${exec} -- true`);
    assert.match(`${code} ${stderr}`, /^125 error\[HF-BACKUP-110\].* s2/);
    assert.equal(await sh(pair.a, `${exec} --if-standby -- echo ran`), '');
    assert.equal(await sh(pair.b, `${exec} --if-standby -- echo ran`), 'ran');
  });

  test('lets borg skip unchanged files', async () => {
    await sh(pair.b, `${borg} init -e none`);
    // borg never trusts the newest file.
    await sh(pair.a, `echo one >${dir}/changed; echo >${dir}/newest; sync ${dir}/newest`);
    await sh(pair.b, `${exec} -- ${borg} create ::first ${dir}`);
    await sh(pair.a, `echo two >${dir}/changed; sync ${dir}/changed`);
    const list = await sh(pair.b, `${exec} -- ${borg} create --list ::second ${dir} 2>&1`);
    assert.match(list, /^U .*kept$/m);
    const extract = `${borg} extract --stdout ::second ${dir.slice(1)}/changed`;
    assert.equal(await sh(pair.b, extract), 'two');
  });

  test('fails at a takeover without an archive, and while there is no standby', async () => {
    const slow = '{ head -c 9M /dev/zero; touch /run/reading; sleep 4242; }';
    const script = `${slow} | ${borg} create ::third - ${dir}; exit 0`;
    const running = attempt(pair.b, `${exec} -- sh -c '${script}'`);
    await appears('/run/reading');
    await pair.a.power();
    const { code, stderr } = await running;
    assert.match(`${code} ${stderr}`, /^125 .*HF-BACKUP-106/s);
    assert.doesNotMatch(await sh(pair.b, `${borg} list`), /third/);
    await pair.becomes(pair.b, 'ALONE Ready', 60_000);
    const alone = await attempt(pair.b, `${exec} --if-standby -- true`);
    assert.match(`${alone.code} ${alone.stderr}`, /^125 .*HF-BACKUP-101/);
  });
});

/** Tests the functions with which scripts leave root, or work as root in a service's folders. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { describe, type TestContext, test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';
import { lacks } from '../../support/privileges.ts';

/** Runs shell code beside the user's folder `own` and root's file `other/marker`, and returns its words. */
function run(t: TestContext, code: string, module = 'redis'): string {
  const cwd = mkdtempSync('/tmp/holdfast-accounts-');
  t.after(() => rmSync(cwd, { recursive: true }));
  const script = `. ${packageRoot}/modules/${module}/bin/common.sh; user=nobody; chmod 755 .
    install -do nobody own own/data; mkdir other; echo 77 >other/marker; chmod 600 other/marker
    ${code}`;
  const env = { PATH: '/usr/sbin:/usr/bin', DIR: `${cwd}/own`, TOP: cwd, PASSWORD: 'plum' };
  const said = execFileSync('sh', ['-c', script], { cwd, env, encoding: 'utf8', stdio: 'pipe' });
  return said.trim().replace(/\s+/g, ' ');
}

describe('scripts and the account of a service', { skip: lacks('namespaces') }, () => {
  test('run_as passes on neither rights nor variables', (t) => {
    const code = `run_as nobody sh -c 'id -un; echo $PASSWORD; grep -E "CapEff|NoNew" /proc/self/status'
      run_as no-such-user id || echo refused`;
    assert.equal(run(t, code), 'nobody CapEff: 0000000000000000 NoNewPrivs: 1 refused');
  });

  test('a server can only gain rights with ALLOW_SETUID', (t) => {
    const code = 'for ALLOW_SETUID in "" yes; do as_user grep NoNew /proc/self/status; done';
    assert.equal(run(t, code), 'NoNewPrivs: 1 NoNewPrivs: 0');
  });

  test('look_as lets even root change nothing', (t) => {
    const code = `look_as root sh -c 'echo 0 >$0; chown nobody $0; cat $0' $TOP/other/marker
      stat -c %U other/marker`;
    assert.equal(run(t, code), '77 root');
  });

  test('a link in the place of a folder is only followed if root alone controls it', (t) => {
    const code = `as_user ln -sT $TOP/other $DIR/link; rmdir $DATA; mv $DIR/link $DATA
      own_data; make_folder $DATA 700; make_folder $DATA/new 700
      ln -s other way; make_folder $TOP/way/wanted 700; find other -user nobody`;
    assert.equal(run(t, code), 'other/wanted');
  });

  test("own_data leaves what links lead to, and keeps the user's own hard links", (t) => {
    const code = `mkdir -m 770 $DATA/a; touch $DATA/a/one; ln $DATA/a/one $DATA/two; chown -R 4711 own
      ln other/marker $DATA/hard; ln -s $TOP/other $DATA/soft; touch $DATA/a/restored
      own_data $TOP/other >&2; find own ! -user nobody; find other ! -user root; stat -c %a $DATA/a`;
    assert.equal(run(t, code), 'own/data/hard 770');
  });

  test('own_data stays in the data while a folder is exchanged', (t) => {
    const code = `exec 3>&1 >/dev/null 2>&1; mkdir $DATA/a; as_user ln -s $TOP/other $DATA/b; exec 4>$DATA/a/marker
      become sh -c 'cd $0; until [ -e ../end ]; do mv -T a c; mv -T b a; mv -T c b; done' $DATA &
      for _ in $(seq 20); do chown 0 /proc/self/fd/4; own_data; done
      touch own/end; wait; find other ! -user root >&3`;
    assert.equal(run(t, code), '');
  });

  test("a unit of root reads a user's link with that user's rights", (t) => {
    const code = `service_account=root; as_user ln -s $TOP/other/marker $DIR/link
      read_file $DIR/link || echo refused; read_file $TOP/other/marker`;
    assert.equal(run(t, code), 'refused 77');
  });

  test("PostgreSQL's files name no program and disclose nothing", (t) => {
    const code = `echo ../../../opt >$DATA/PG_VERSION; programs; echo $? $bin
      for name in PG_VERSION holdfast-libc; do as_user ln -sf $TOP/other/marker $DATA/$name; done
      programs; echo $? $version; compare_libc; cat other/marker`;
    assert.equal(run(t, code, 'postgresql'), '2 2 77');
  });

  test("MariaDB's server gets its settings, but no login and no file behind a link", (t) => {
    const code = `SAFEUSERCONF=$TOP/other; as_user ln -s $TOP/other/marker $DIR/link
      printf '%s\\n' [client] password=plum [mariadbd] port=1 "!include $DIR/link" >other/my.cnf
      with_options as_user sh -c 'cut -d " " -f 1 "\${0#*=}"'`;
    assert.equal(run(t, code, 'mariadb'), '[client] [mariadbd] port=1 !include');
  });
});

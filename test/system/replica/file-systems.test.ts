/** Tests what a start asks of the file system, and of SELinux. */
import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, describe, test } from 'node:test';
import { checkContext } from '../../../src/agent/mirror/paths.ts';
import { lookAtDirectories } from '../../../src/native/replica.ts';
import { Disk, runIn } from '../../support/replica/disk.ts';
import {
  cannotRun,
  Ground,
  type Options,
  type Pair,
  type Side,
} from '../../support/replica/pair.ts';

for (const role of ['primary', 'secondary']) {
  describe(`the start of a ${role}`, { skip: cannotRun, timeout: 120_000 }, () => {
    let ground: Ground;
    let pair: Pair;
    let side: Side;
    before(async () => {
      ground = await Ground.make();
    });
    after(() => ground.end());
    beforeEach(async () => {
      pair = await ground.pair();
      side = pair.a;
      await side.launch();
      await side.status();
    });
    afterEach(() => pair.end());

    const open = (values: Options = {}): Promise<void> =>
      role === 'primary' ? pair.openPrim(values, side) : pair.openSecond(values, side);
    const sh = (line: string): Promise<string> =>
      runIn(side.space, 'sh', ['-ec', `dir=${side.dir}; ${line}`]);
    /** The names in the directory, its mtime and its extended attributes. */
    const look = (): Promise<string> => sh('cd $dir; ls -AR; stat -c %y .; getfattr -dm - .');
    const beforehand = () => lookAtDirectories(side.state, [side.seen], false, true);
    const changes = () => side.events.filter(({ name }) => name === 'changed_meanwhile');

    async function startAndStop(values: Options = {}): Promise<void> {
      await open(values);
      await side.request('close');
    }

    for (const [name, mount, lacks] of [
      ['bindfs', 'mkdir $dir.real; bindfs $dir.real $dir', 'RENAME_EXCHANGE, RENAME_NOREPLACE'],
      ['ramfs', 'mount -t ramfs none $dir', 'file handles'],
    ] as const) {
      test(`is refused on ${name}, and succeeds on another file system in its place`, async () => {
        await sh(mount);
        const was = await look();
        assert.equal((await beforehand())?.code, 'FILESYSTEM');
        await assert.rejects(open(), {
          code: 'HF-MIRROR-044',
          message: new RegExp(`the file system of ${side.dir} does not support ${lacks}$`),
        });
        assert.equal(await look(), was);
        await sh('umount $dir');
        await startAndStop();
      });
    }

    test('leaves no trace of its probe, and still finds what others have changed', async () => {
      await startAndStop();
      const was = await look();
      await startAndStop();
      assert.equal(await beforehand(), null);
      await startAndStop();
      assert.equal(await look(), was);
      assert.deepEqual(changes(), []);
      await sh('touch $dir/foreign');
      await startAndStop();
      assert.equal(changes()[0]?.values['folders'], '1');
    });

    test('removes what an interrupted probe has left', async () => {
      await startAndStop();
      await sh('mkdir $dir/.holdfast; cd $dir/.holdfast; touch probe-first probe-renamed');
      await startAndStop();
      assert.equal(await sh('ls -A $dir'), '.holdfast-copy\n');
    });

    test('succeeds on a disk that is too full for the probe', async () => {
      await sh('rmdir $dir');
      await Disk.make(side.dir, side.space, 16);
      await startAndStop();
      await sh('cd $dir; cat /dev/zero >full || sync -f .; while mkdir $((n += 1)); do :; done');
      const was = await look();
      await startAndStop();
      assert.ok(side.events.some(({ values }) => values['text']?.includes('cannot be probed')));
      assert.equal(await look(), was);
    });

    const context = 'system_u:object_r:no_such_t:s0:c1,c2';

    test('ignores a context if SELinux is disabled, unless it is malformed', async (t) => {
      await sh('mount -t tmpfs none /sys/fs');
      t.after(() => sh('umount /sys/fs'));
      await startAndStop({ context });
      await startAndStop({ context: '' });
      await assert.rejects(open({ context: 'a:b:c",suid' }), /contains a quote/);
      await assert.rejects(open({ context: [context, context] }), /for each dir=/);
    });

    if (role === 'secondary') return;
    test('passes the context to the kernel if SELinux seems to be enabled', async (t) => {
      await sh('mount -t tmpfs none /sys/fs; mkdir /sys/fs/selinux; touch /sys/fs/selinux/context');
      t.after(() => sh('umount /sys/fs'));
      await startAndStop({ context: '' });
      await assert.rejects(open({ context }), /mounting over .* with the SELinux context .*c1,c2/);
    });
  });
}

test('a context is refused only if the kernel calls it invalid', () => {
  // The test kernel has no SELinux. This file also answers such a text with EINVAL.
  const refusing = '/proc/self/oom_score_adj';
  assert.throws(() => checkContext('/srv', 'u:r:t', refusing), { code: 'HF-MIRROR-045' });
  for (const file of ['/dev/null', '/no/selinux']) checkContext('/srv', 'u:r:t', file);
});

/**
 * Tests append-only and immutable files (`chattr`), which the kernel protects even from the engine.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, type Side } from '../../support/replica/pair.ts';

describe('protected files', { skip: cannotRun, timeout: 240_000 }, () => {
  let ground: Ground;
  let duo: Duo;
  before(async () => {
    ground = await Ground.make();
    duo = await Duo.start(ground);
  });
  after(async () => {
    for (const side of [duo.prim, duo.second]) {
      await side.request('close').catch(() => undefined);
      await duo.sh(side, 'chattr -R -f -ai . || true');
    }
    await duo.end();
    await ground.end();
  });

  const close = async () => {
    await duo.prim.request('close');
    await duo.second.request('close');
  };
  const open = async () => {
    duo.epoch += 1;
    await duo.openSecond();
    await duo.openPrim();
    await duo.inSync();
  };
  const flags = (side: Side) =>
    duo.sh(side, "lsattr -d log fixed rules | cut -c5-6 | tr '\\n' ' '");

  test('they are brought in line, written to as on a bare directory, and stay protected', async () => {
    const { prim, second } = duo;
    await duo.sh(prim, 'echo one >log; echo x >fixed; echo y >gone; mkdir rules; echo z >rules/a');
    await duo.settled();
    await close();
    // The copies differ: the primary continues to write, and `gone` is deleted there but protected
    // on the secondary.
    await duo.sh(second, 'chattr +a log; chattr +i fixed gone rules');
    await duo.sh(prim, 'echo two >>log; rm gone; chattr +a log; chattr +i fixed rules');
    await open();

    const refused = /Operation not permitted/;
    await duo.sh(prim, 'echo three >>log');
    await assert.rejects(duo.sh(prim, 'echo four 1<>log'), refused);
    await assert.rejects(duo.sh(prim, 'echo four >log'), refused);
    await assert.rejects(duo.sh(prim, 'truncate -s 0 log'), refused);
    await assert.rejects(duo.sh(prim, 'rm -f log'), refused);
    await assert.rejects(duo.sh(prim, 'echo four >>fixed'), refused);
    await assert.rejects(duo.sh(prim, 'touch rules/b'), refused);
    await duo.settled();
    for (const side of [prim, second]) {
      assert.equal(
        await duo.sh(side, 'cat log fixed rules/a; ls'),
        'one\ntwo\nthree\nx\nz\nfixed\nlog\nrules\n',
      );
    }

    await close();
    for (const side of [prim, second]) {
      assert.equal(await flags(side), '-a i- i- ');
      assert.equal(existsSync(join(side.state, 'protected')), false);
    }
  });

  test('one that is the same on both is written to after only its times were brought in line', async () => {
    for (const side of [duo.prim, duo.second]) await duo.sh(side, 'echo three and a half >>log');
    await open();
    await duo.sh(duo.prim, 'echo more >>log');
    await duo.settled();
    assert.equal(await duo.sh(duo.second, 'tail -n2 log'), 'three and a half\nmore\n');
    await close();
  });

  test('the other server serves them protected when it takes over', async () => {
    await open();
    await duo.sh(duo.prim, 'echo four >>log');
    await duo.settled();
    await duo.prim.request('close');
    await duo.takeOver();
    await assert.rejects(duo.sh(duo.prim, 'echo five >log'), /Operation not permitted/);
    await duo.sh(duo.prim, 'echo five >>log');
    assert.equal(await duo.sh(duo.prim, 'tail -n2 log'), 'four\nfive\n');
    await duo.prim.request('close');
    assert.equal(await flags(duo.prim), '-a i- i- ');
  });

  test('nothing is written twice when the worker dies', async () => {
    duo.epoch += 1;
    await duo.openPrim();
    await duo.alone();
    const lines = 2000;
    const writing = duo.sh(duo.prim, `for i in $(seq ${lines}); do echo $i; done >>log`);
    await duo.prim.kill('worker');
    await writing;
    assert.equal(await duo.sh(duo.prim, `tail -n${lines} log | uniq | wc -l`), `${lines}\n`);
    assert.equal(await duo.sh(duo.prim, `tail -n${lines} log | head -n1`), '1\n');
  });
});

import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { Lab } from '../../../src/lab/lab.ts';
import { lacksForSystemd, SystemdHost } from '../../support/lab/systemd-host.ts';

const skip = lacksForSystemd('nginx');

describe('servers with systemd', { skip, timeout: 120_000 }, () => {
  let lab: Lab;
  let one: SystemdHost;
  let other: SystemdHost;
  before(async () => {
    lab = await Lab.up({ hosts: 2, clientAddresses: 10 });
    const [first, second] = lab.hosts;
    assert.ok(first !== undefined && second !== undefined);
    [one, other] = await Promise.all([SystemdHost.boot(first), SystemdHost.boot(second)]);
  });
  after(async () => {
    await one?.stop();
    await other?.stop();
    await lab?.down();
  });

  test('nginx runs as its package ships it, and systemd reports how it ended', async () => {
    await one.exec(['systemctl', 'start', 'nginx']);
    assert.equal(await one.property('nginx', 'ActiveState'), 'active');
    // The page is Apache's if that is installed too, because the two packages share /var/www/html.
    const answer = await other.exec(['curl', '-fsSI', `http://${one.address()}/`]);
    assert.match(answer.stdout, /^Server: nginx/m);
    assert.equal(await other.property('nginx', 'ActiveState'), 'inactive');

    await one.exec(['systemctl', 'kill', '--kill-whom=all', '--signal=KILL', 'nginx']);
    await one.untilProperty('nginx', 'ActiveState', 'failed');
    assert.equal(await one.property('nginx', 'Result'), 'signal');
  });

  test('a server runs this Node.js, but keeps its files in /usr/local to itself', async () => {
    const file = `/usr/local/bin/holdfast-test-${process.pid}`;
    await one.exec([process.execPath, '-e', `fs.writeFileSync('${file}', '')`]);
    const seen = [one.exists(file), other.exists(file), existsSync(file)];
    await one.exec(['rm', file]);
    assert.deepEqual(seen, [true, false, false]);
  });

  test('a power cut keeps the disk, and the server boots again', async () => {
    await one.exec(['sh', '-c', 'echo kept > /etc/kept; sync; echo gone > /run/gone']);
    await one.power();
    await one.boot();
    assert.equal(one.readFile('/etc/kept'), 'kept\n');
    assert.equal(one.exists('/run/gone'), false);
    assert.equal(await one.property('nginx', 'ActiveState'), 'inactive');
  });
});

/** Tests the greetings of MQTT and SMB, and those within TLS, with the real servers. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import { probeGreeting } from '../../../src/checkers/greetings.ts';
import type { GreetingProtocol } from '../../../src/config/model.ts';
import { addr, folder, freePort, greets, soon, started } from '../../support/checkers/servers.ts';

const needs = (program: string) => ({
  skip: (process.getuid?.() !== 0 || !existsSync(program)) && `needs root and ${program}`,
});

function folderWithCertificate(t: TestContext): string {
  const dir = folder(t, 'root');
  const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=test -keyout key -out cert';
  execFileSync('openssl', request.split(' '), { cwd: dir, stdio: 'ignore' });
  return dir;
}

async function assertFailsOnlyFrozen(protocol: GreetingProtocol, port: number, pidFile: string) {
  assert.equal(await greets(protocol, port), null);
  const pid = Number.parseInt(readFileSync(pidFile, 'utf8'), 10);
  process.kill(pid, 'SIGSTOP');
  assert.notEqual(await probeGreeting(protocol, { addr, port }, soon(300)), null);
  process.kill(pid, 'SIGCONT');
  assert.equal(await greets(protocol, port), null);
}

const tls = 'certfile DIR/cert\nkeyfile DIR/key';
const brokers = {
  'admits everybody': ['mqtt', 'allow_anonymous true'],
  'demands an account': ['mqtt', 'allow_anonymous false'],
  'demands a client id': ['mqtt', 'allow_zero_length_clientid false'],
  'has only TLS': ['mqtts', tls],
  'demands a certificate': ['mqtts', `${tls}\ncafile DIR/cert\nrequire_certificate true`],
  'demands a shared key': ['mqtts', 'psk_hint test'],
} as const;

for (const [name, [protocol, settings]] of Object.entries(brokers)) {
  test(`a Mosquitto that ${name}`, needs('/usr/sbin/mosquitto'), async (t) => {
    const [dir, port] = [folderWithCertificate(t), await freePort()];
    const config = `user root\npid_file DIR/pid\nlistener ${port} ${addr}\n${settings}\n`;
    writeFileSync(`${dir}/conf`, config.replaceAll('DIR', dir));
    await started(t, ['/usr/sbin/mosquitto', '-c', `${dir}/conf`], port);
    await assertFailsOnlyFrozen(protocol, port, `${dir}/pid`);
    for (let round = 0; round < 20; round++) assert.equal(await greets(protocol, port), null);
    const other = protocol === 'mqtt' ? 'mqtts' : 'mqtt';
    assert.notEqual(await probeGreeting(other, { addr, port }, soon(500)), null);
  });
}

const sambaFolders = ['lock directory', 'state directory', 'cache directory', 'pid directory'];

for (const setting of [
  'server signing = mandatory',
  'min protocol = SMB3_11',
  `hosts deny = ${addr}`,
]) {
  test(`a Samba with ${setting}`, needs('/usr/sbin/smbd'), async (t) => {
    const [dir, port] = [folder(t, 'root'), await freePort()];
    const folders = [...sambaFolders, 'private dir', 'ncalrpc dir'].map((one) => `${one} = ${dir}`);
    const network = [`smb ports = ${port}`, `interfaces = ${addr}`, 'bind interfaces only = yes'];
    const lines = ['[global]', 'load printers = no', ...folders, ...network, setting];
    writeFileSync(`${dir}/smb.conf`, lines.join('\n'));
    await started(t, ['/usr/sbin/smbd', '-F', '-l', dir, '-s', `${dir}/smb.conf`], port);
    await assertFailsOnlyFrozen('smb', port, `${dir}/smbd.pid`);
  });
}

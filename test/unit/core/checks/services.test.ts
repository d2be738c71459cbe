/** Tests how the files of /proc become a list of services. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  groupServices,
  type Member,
  nameOf,
  parseCgroup,
  parseSockets,
  parseStatus,
  parseUnits,
  withoutOwn,
} from '../../../../src/core/checks/services.ts';

const status = (name: string, parent: number, vm = 'VmSize:\t   100 kB\n') =>
  `Name:\t${name}\nUmask:\t0022\nPPid:\t${parent}\n${vm}RssAnon:\t     900 kB\nRssFile:\t    80 kB\nRssShmem:\t      20 kB\nThreads:\t1\n`;

test('a process, but no kernel thread', () => {
  assert.deepEqual(parseStatus(7, status('a\\nb\\\\', 1)), {
    pid: 7,
    parent: 1,
    name: 'a\nb\\',
    privateKib: 900,
    sharedKib: 100,
  });
  assert.equal(parseStatus(2, status('kthreadd', 0, '')), null);
});

test('the unit of a process, with both versions of control groups', () => {
  const nginx = { unit: 'nginx.service' };
  assert.deepEqual(parseCgroup('0::/system.slice/nginx.service\n'), nginx);
  assert.deepEqual(parseCgroup('4:memory:/x\n1:name=systemd:/system.slice/nginx.service\n'), nginx);
  assert.deepEqual(parseCgroup('1:name=systemd:/\n0::/system.slice/nginx.service\n'), nginx);
  const nested = '0::/system.slice/system-postgresql.slice/postgresql@15-main.service/worker\n';
  assert.deepEqual(parseCgroup(nested), { unit: 'postgresql@15-main.service' });
  const session = '0::/user.slice/user-0.slice/user@0.service/app.slice/x.service\n';
  assert.equal(parseCgroup(session), 'session');
  assert.equal(parseCgroup('0::/init.scope\n'), null);
});

test('sockets that wait for anyone, with their addresses', () => {
  const head =
    '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n';
  const line = (local: string, remote: string, state: string, inode: number) =>
    `   0: ${local} ${remote} ${state} 00000000:00000000 00:00000000 00000000     0        0 ${inode} 1 0\n`;
  const four =
    head +
    line('0100007F:0050', '00000000:0000', '0A', 11) +
    line('0100007F:0050', '0100007F:D431', '01', 12);
  assert.deepEqual(parseSockets(four, 'tcp'), [
    { protocol: 'tcp', port: 80, addr: '127.0.0.1', inode: 11 },
  ]);
  assert.equal(
    parseSockets(four.replace('0100007F', '7F000001'), 'tcp', true)[0]?.addr,
    '127.0.0.1',
  );
  const none = '00000000000000000000000000000000:0000';
  const six = head + line('B80D0120000000000000000001000000:0035', none, '07', 13);
  assert.equal(parseSockets(six, 'udp')[0]?.addr, '2001:db8::1');
  const mapped = head + line('0000000000000000FFFF00000100007F:0035', none, '0A', 14);
  assert.equal(parseSockets(mapped, 'tcp')[0]?.addr, '127.0.0.1');
});

const member = (pid: number, parent: number, name: string, unit: string | null): Member => ({
  pid,
  parent,
  name,
  unit,
  privateKib: 100,
  sharedKib: 1000,
});

test('groups by unit, else by program; what shares memory counts it once', () => {
  const members = [
    member(10, 1, 'nginx', 'nginx.service'),
    member(9, 10, 'nginx', 'nginx.service'),
    member(20, 1, 'app', null),
    member(30, 1, 'cron', 'cron.service'),
  ];
  const web = { protocol: 'tcp', port: 80, inode: 1 } as const;
  const sockets = [
    { ...web, addr: '::' },
    { ...web, addr: '0.0.0.0' },
  ];
  const units = parseUnits(
    'Id=nginx.service\nNames=nginx.service web.service\nDescription=A web server\nMainPID=10\n\nId=cron.service\nMainPID=0\n',
  );
  const [nginx, app, cron] = groupServices(members, new Map([[10, sockets]]), units);
  assert.deepEqual(nginx, {
    unit: 'nginx.service',
    aliases: ['web.service'],
    description: 'A web server',
    main: { pid: 10, name: 'nginx' },
    processes: [
      { pid: 9, name: 'nginx' },
      { pid: 10, name: 'nginx' },
    ],
    ports: [{ protocol: 'tcp', port: 80, addrs: ['0.0.0.0', '::'] }],
    memoryBytes: 1200 * 1024,
  });
  assert.deepEqual([app?.unit, app && nameOf(app), cron && nameOf(cron)], [null, 'app', 'cron']);
});

test('Holdfast is left out, and not the applications that it has started', () => {
  const unit = 'holdfast.service';
  const all = [
    member(50, 1, 'holdfastd', unit),
    member(51, 50, 'node', unit),
    member(52, 51, 'start_both', unit),
    member(60, 1, 'app', unit),
    member(69, 1, 'sh', null),
    member(70, 69, 'node', null),
    member(71, 70, 'systemctl', null),
    // Their parents ended and their numbers were used again while the list was read.
    member(80, 81, 'ring', null),
    member(81, 80, 'ring', null),
  ];
  const left = withoutOwn(all, 70);
  assert.deepEqual(
    left.map(({ pid }) => pid),
    [60, 80, 81],
  );
  assert.equal(left[0]?.unit, null);
});

/**
 * Tests the filter on a real cable: all hooks, adoption, replacement, programs of other software,
 * leases and sockets.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { release, tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import {
  bucketFlag,
  filterObjectPath,
  type Hook,
  loadFilterAddon,
  openFilter,
} from '../../../src/native/filter.ts';
import { builtFile } from '../../../src/native/load.ts';
import {
  config,
  device,
  far,
  farmMac,
  hashKey,
  here,
  near,
  Pair,
  pinDir,
  shell,
  tcpPort,
} from '../../support/native/filter-pair.ts';
import { ether, flag, ip4, tcp } from '../../support/native/filter-packets.ts';
import { bucketOf } from '../../support/native/filter-siphash.ts';
import { clientMac, peerMac } from '../../support/native/filter-world.ts';
import { lacks } from '../../support/privileges.ts';

const skip = lacks('namespaces', 'BPF');
const hooks: readonly Hook[] = ['xdp-native', 'xdp-generic', 'tc'];
const { own, hold, quiet } = bucketFlag;
const all = [true, true, true, true];
const none = [false, false, false, false];

describe('the filter on a cable', { skip }, async () => {
  if (skip !== false) return;
  const addon = loadFilterAddon();
  const pair = await Pair.make(addon);
  after(() => pair.close());

  for (const hook of hooks) {
    test(`${hook}: answers, with the farm MAC, while the lease lives`, async () => {
      const filter = openFilter({ device, pinDir, hook });
      try {
        assert.deepEqual(
          { ...filter.info(), reasons: [] },
          { device, hook, adopted: false, reasons: [] },
        );
        filter.commit(config(own));
        pair.lease(true);
        await pair.forget();
        assert.deepEqual(await pair.answers(), all);
        const neighbours = String(await pair.shell('ip neigh show dev c0'));
        for (const vip of [near.vip4, near.vip6]) {
          assert.match(neighbours, new RegExp(`^${vip} lladdr ${farmMac}`, 'm'));
        }
        pair.lease(false);
        assert.deepEqual(await pair.answers(), none, 'silent after the lease');
        assert.ok((filter.counters().reasons['dropped_lease'] ?? 0) >= 4);
        await pair.forget();
        assert.equal(await pair.ask({ op: 'connect', addr: near.vip4, port: tcpPort }), 0);
        assert.doesNotMatch(String(await pair.shell('ip neigh show dev c0')), new RegExp(farmMac));
        pair.lease(true);
        await pair.forget();
        assert.deepEqual(await pair.answers(), all, 'open again');
        filter.commit(config(0));
        assert.deepEqual(await pair.answers(), none, "another server's buckets");
      } finally {
        filter.detach();
      }
    });

    test(`${hook}: outlives its process and is adopted`, async () => {
      const child = spawnSync(process.execPath, [here('filter-once.js'), hook]);
      assert.equal(child.signal, 'SIGKILL', child.stderr.toString());
      pair.lease(true);
      await pair.forget();
      assert.deepEqual(await pair.answers(), all, 'before anybody adopts it');
      const filter = openFilter({ device, pinDir });
      try {
        assert.deepEqual(
          { ...filter.info(), reasons: [] },
          { device, hook, adopted: true, reasons: [] },
        );
        assert.ok((filter.counters().reasons['accepted_own'] ?? 0) >= 4, 'counters go on');
        filter.commit(config(0));
        assert.deepEqual(await pair.answers(), none);
      } finally {
        filter.detach();
      }
    });

    test(`${hook}: another version takes over at its first commit`, async () => {
      const folder = mkdtempSync(join(tmpdir(), 'holdfast-filter-'));
      const objectPath = join(folder, 'farm.bpf.o');
      copyFileSync(filterObjectPath(), objectPath);
      appendFileSync(objectPath, 'another version');
      const old = openFilter({ device, pinDir, hook });
      try {
        old.commit(config(own));
        pair.lease(true);
        const before = openFilter({ device, pinDir, objectPath });
        assert.deepEqual([before.info().hook, before.info().adopted], [hook, false]);
        assert.deepEqual(await pair.answers(), all, 'the old one goes on');
        assert.equal(before.counters().reasons['accepted_own'], 0);
        before.commit(config(own));
        assert.deepEqual(await pair.answers(), all);
        assert.ok((before.counters().reasons['accepted_own'] ?? 0) >= 4, 'the new one decides');
        const again = openFilter({ device, pinDir, objectPath });
        assert.equal(again.info().adopted, true);
        // That folder has only the variant for kernels without connection tracking.
        const areBlind = [old, before, again].map((one) => 'conntrackRefused' in one.info());
        assert.deepEqual(areBlind, [false, true, true]);
      } finally {
        old.detach();
        rmSync(folder, { recursive: true });
      }
    });

    test(`${hook}: the local socket decides while buckets move`, async () => {
      const filter = openFilter({ device, pinDir, hook });
      try {
        filter.commit(config(own));
        pair.lease(true);
        for (const addr of [near.vip4, near.vip6]) {
          const client = addr === near.vip4 ? far.v4 : far.v6;
          const local = Number(await pair.ask({ op: 'connect', addr, port: tcpPort }));
          assert.notEqual(local, 0);
          const [buckets] = await filter.socketBuckets(config(own));
          const bucket = bucketOf(hashKey, client, local);
          assert.ok(((buckets?.[bucket >> 3] ?? 0) >> (bucket & 7)) & 1, 'its bucket is reported');
          filter.commit(config(hold));
          assert.equal(await pair.ask({ op: 'echo', local }), true, 'HOLD keeps the connection');
          assert.equal(
            await pair.ask({ op: 'connect', addr, port: tcpPort }),
            0,
            'HOLD takes no new',
          );
          filter.commit(config(own | quiet));
          assert.equal(await pair.ask({ op: 'echo', local }), true, 'QUIET knows its own');
          const fresh = await pair.ask({ op: 'connect', addr, port: tcpPort });
          assert.notEqual(fresh, 0, 'QUIET takes new ones');
          filter.commit(config(0));
          assert.equal(await pair.ask({ op: 'echo', local }), false, 'without HOLD it is foreign');
          filter.commit(config(own));
        }
        const { reasons } = filter.counters();
        assert.ok((reasons['accepted_hold'] ?? 0) >= 2 && (reasons['accepted_quiet'] ?? 0) >= 2);
      } finally {
        filter.detach();
      }
    });

    test(`${hook}: SYN cookies are connections too`, async () => {
      const filter = openFilter({ device, pinDir, hook });
      try {
        shell('echo 2 > /proc/sys/net/ipv4/tcp_syncookies');
        filter.commit(config(own | quiet));
        pair.lease(true);
        for (const addr of [near.vip4, near.vip6]) {
          const local = Number(await pair.ask({ op: 'connect', addr, port: tcpPort }));
          assert.notEqual(local, 0);
          assert.equal(await pair.ask({ op: 'echo', local }), true);
        }
        assert.ok((filter.counters().reasons['accepted_cookie'] ?? 0) >= 2);
      } finally {
        shell('echo 1 > /proc/sys/net/ipv4/tcp_syncookies');
        filter.detach();
      }
    });
  }

  test('nobody is asked about a connection that began by a SYN cookie just now', async () => {
    const filter = openFilter({ device, pinDir, hook: 'xdp-native' });
    const native = pair.adopt();
    /**
     * Returns what the filter decides for a packet in the middle of a connection from that port.
     */
    const reasonOf = (sport: number): string | undefined => {
      const packet = tcp({ sport, dport: tcpPort, flags: flag.ack });
      const before = filter.counters().reasons;
      native.testRun(
        'xdp',
        ether(
          { to: farmMac, from: peerMac },
          0x0800,
          ip4({ src: far.v4, dst: near.vip4 }, 6, packet),
        ),
        1,
      );
      const after = Object.entries(filter.counters().reasons);
      return after.find(([reason, count]) => count !== before[reason])?.[0];
    };
    try {
      shell('echo 2 > /proc/sys/net/ipv4/tcp_syncookies');
      const { tables, ...rest } = config(own | quiet);
      const held = tables.map((table) => ({ ...table, holder: table.holder.map(() => 1) }));
      filter.commit({ ...rest, tables: held, macs: [null, peerMac] });
      pair.lease(true);
      // The rule applies for 100 ms. On a busy machine, it may take several tries to stay within
      // that time.
      for (let tookMs = Infinity; tookMs >= 100;) {
        const began = performance.now();
        const local = Number(await pair.ask({ op: 'connect', addr: near.vip4, port: tcpPort }));
        await pair.ask({ op: 'reset', local });
        let reason = reasonOf(local);
        // the reset has not arrived yet
        while (reason === 'accepted_quiet') reason = reasonOf(local);
        tookMs = performance.now() - began;
        if (tookMs < 100) assert.equal(reason, 'dropped_quiet');
      }
      assert.equal(reasonOf(1), 'forwarded_holder', 'about any other the holder is asked');
    } finally {
      shell('echo 1 > /proc/sys/net/ipv4/tcp_syncookies');
      filter.detach();
    }
  });

  test('a socket in TIME_WAIT does not take the packets of a new connection from the same port', async () => {
    const filter = openFilter({ device, pinDir, hook: 'xdp-native' });
    const native = pair.adopt();
    const isAccepted = (sport: number, flags: number): boolean => {
      const packet = ip4({ src: far.v4, dst: near.vip4 }, 6, tcp({ sport, dport: tcpPort, flags }));
      const accepted = () =>
        ['accepted_hold', 'accepted_quiet'].map((name) => filter.counters().reasons[name]).join();
      const before = accepted();
      native.testRun('xdp', ether({ to: farmMac, from: peerMac }, 0x0800, packet), 1);
      return accepted() !== before;
    };
    try {
      // A holder sees the SYN for the new owner. An owner may see only data for a connection of a holder.
      for (const [flags, first] of [
        [hold, flag.syn],
        [own | quiet, flag.ack | flag.psh],
      ] as const) {
        filter.commit(config(own));
        pair.lease(true);
        const local = Number(await pair.ask({ op: 'connect', addr: near.vip4, port: tcpPort }));
        await pair.ask({ op: 'part', local });
        filter.commit(config(flags));
        assert.ok(isAccepted(local, flag.ack), 'the end of its own connection still arrives');
        assert.ok(!isAccepted(local, first));
        assert.ok(!isAccepted(local, flag.ack), 'the new connection belongs to another server');
      }
    } finally {
      filter.detach();
    }
  });

  test('directed: a socket in TIME_WAIT gets the first FIN, and the holder is offered the rest', async () => {
    const filter = openFilter({ device, pinDir, hook: 'xdp-native' });
    const native = pair.adopt();
    const ownMac = shell(`ip -br link show ${device}`).split(/\s+/)[2] ?? '';
    const { vips, tables, ...rest } = config(own | quiet);
    const directed = {
      ...rest,
      vips: vips.map((vip) => ({ ...vip, mode: 'vmac_directed' as const, farmMac: null })),
      tables: tables.map((table) => ({ ...table, holder: table.holder.map(() => 1) })),
      macs: [ownMac, peerMac],
    };
    try {
      filter.commit(config(own));
      pair.lease(true);
      const sport = Number(await pair.ask({ op: 'connect', addr: near.vip4, port: tcpPort }));
      await pair.ask({ op: 'part', local: sport });
      filter.commit(directed);
      const fin = flag.ack | flag.fin;
      const fates = [flag.ack, fin, fin, fin].map((flags) => {
        const segment = tcp({ sport, dport: tcpPort, flags });
        const packet = ip4({ src: far.v4, dst: near.vip4 }, 6, segment);
        const frame = ether({ to: ownMac, from: clientMac }, 0x0800, packet);
        const out = Buffer.from(native.testRun('xdp', frame, 1).packet);
        if (out[22] !== 1) return 'here';
        return out.readUInt16LE(18) === directed.tables[0]?.view ? 'may reset' : 'offered';
      });
      assert.deepEqual(fates, ['offered', 'here', 'offered', 'here']);
    } finally {
      filter.detach();
    }
  });

  test('another version whose XDP program is refused takes over by tc', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'holdfast-filter-'));
    const [objectPath, xdp] = [join(folder, 'farm.bpf.o'), join(folder, 'xdp')];
    shell(`objcopy -I elf64-little --dump-section xdp=${xdp} ${filterObjectPath()} /dev/null`);
    const object = readFileSync(filterObjectPath());
    const start = object.indexOf(readFileSync(xdp));
    writeFileSync(objectPath, object.fill(0, start, start + 8)); // no instruction begins like this
    const old = openFilter({ device, pinDir, hook: 'xdp-native' });
    try {
      old.commit(config(own));
      pair.lease(true);
      const next = openFilter({ device, pinDir, objectPath });
      assert.equal(next.info().hook, 'xdp-native', 'until its first commit');
      next.commit(config(0));
      assert.equal(next.info().hook, 'tc');
      const reason = next.info().reasons.at(-1) ?? '';
      assert.ok(reason.includes(`refuses the filter program (Linux ${release()})`), reason);
      assert.match(reason, /its verifier ends with: .*(insn code|opcode).* \| processed \d+ insns/);
      assert.deepEqual(await pair.answers(), none, 'the old one decides nothing any more');
      next.commit(config(own));
      assert.deepEqual(await pair.answers(), all);
      assert.equal(openFilter({ device, pinDir, objectPath }).info().adopted, true);
    } finally {
      old.detach();
      rmSync(folder, { recursive: true });
    }
  });

  test('is loaded whatever signals arrive meanwhile', () => {
    // The profiler sends a signal every 100 us.
    const profiler = ['--cpu-prof', '--cpu-prof-interval=100', `--cpu-prof-dir=${tmpdir()}`];
    const child = spawnSync(process.execPath, [...profiler, here('filter-once.js'), 'xdp-native']);
    assert.equal(child.signal, 'SIGKILL', child.stderr.toString());
    const filter = openFilter({ device, pinDir });
    filter.detach();
    assert.equal(filter.info().hook, 'xdp-native');
  });

  test('a foreign XDP program is left alone: tc, and the reason', async () => {
    const program = addon.loadProgram(builtFile('filter_bench.bpf.o'), 'bench_pass');
    const foreign = addon.attachProgram(program, device, true);
    try {
      assert.throws(() => openFilter({ device, pinDir, hook: 'xdp-native' }), {
        code: 'HF-NATIVE-010',
        message: /already runs another XDP program/,
      });
      const filter = openFilter({ device, pinDir });
      try {
        const { hook, reasons } = filter.info();
        assert.equal(hook, 'tc');
        assert.match(reasons.join('\n'), /^f0 already runs another XDP program \(id \d+\)$/);
        filter.commit(config(own));
        pair.lease(true);
        assert.deepEqual(await pair.answers(), all);
        const { reasons: remembered } = openFilter({ device, pinDir }).info();
        assert.deepEqual(remembered, reasons, 'who adopts it knows why');
      } finally {
        filter.detach();
      }
    } finally {
      foreign.close();
      program.close();
    }
  });

  test('a driver without native XDP: tc, and the reason', () => {
    const filter = openFilter({ device: 'lo', pinDir });
    try {
      assert.equal(filter.info().hook, 'tc');
      assert.deepEqual(filter.info().reasons, ['native XDP is not known to be harmless on lo']);
    } finally {
      filter.detach();
    }
  });

  test('detach leaves nothing behind', () => {
    openFilter({ device, pinDir }).detach();
    assert.doesNotMatch(shell(`ip -d link show ${device}`), /xdp/);
    assert.equal(shell(`tc filter show dev ${device} ingress`), '');
    assert.equal(shell(`tc filter show dev ${device} egress`), '');
    assert.equal(existsSync(join(pinDir, device)), false);
    assert.equal(existsSync(join(pinDir, 'leases')), true, 'other devices use it');
  });

  test('without a bpffs one is mounted, and it says so', () => {
    const folder = mkdtempSync(join(tmpdir(), 'holdfast-filter-'));
    const filter = openFilter({ device, pinDir: folder });
    try {
      assert.match(
        filter.info().reasons.join('\n'),
        new RegExp(`a bpffs was mounted at ${folder}`),
      );
      assert.equal(existsSync(join(folder, 'leases')), true);
    } finally {
      filter.detach();
      shell(`umount ${folder}`);
      rmSync(folder, { recursive: true });
    }
  });

  test('what cannot be a farm device is refused with a sentence', () => {
    assert.throws(() => openFilter({ device: 'nothere', pinDir }), /no network device nothere/);
    shell('ip tuntap add hftun mode tun');
    assert.throws(() => openFilter({ device: 'hftun', pinDir }), /hftun is not an Ethernet device/);
    assert.throws(
      () => openFilter({ device, pinDir, objectPath: here('filter-once.js') }),
      /cannot read the filter program/,
    );
  });

  test('a device that went and came back gets a filter of its own', async () => {
    shell('ip link add v0 type veth peer name v1');
    openFilter({ device: 'v0', pinDir, hook: 'xdp-native' });
    shell('ip link del v0; ip link add v0 type veth peer name v1');
    const filter = openFilter({ device: 'v0', pinDir });
    // The other end of the pair has no program, so native XDP would not work.
    assert.deepEqual([filter.info().hook, filter.info().adopted], ['tc', false]);
    filter.commit(config(own));
    // The device is replaced while the filter is open. The next commit attaches the filter to the
    // new one.
    shell('ip link del v0; ip link add v0 type veth peer name v1');
    filter.commit(config(own));
    assert.equal(openFilter({ device: 'v0', pinDir }).info().adopted, true);
    assert.deepEqual(filter.mend(), { mended: [], failed: '', decides: true });
    filter.detach();
    shell('ip link del v0');
  });

  test('a renamed device keeps its filter, which takes new tables', () => {
    shell('ip link add v0 type veth peer name v1');
    const filter = openFilter({ device: 'v0', pinDir });
    filter.commit(config(own));
    shell('ip link set v0 name lan.0');
    filter.commit(config(0));
    assert.equal(filter.info().device, 'lan.0');
    const next = openFilter({ device: 'lan.0', pinDir });
    assert.equal(next.info().adopted, true, 'the next process finds it by the new name');
    assert.equal(existsSync(join(pinDir, 'v0')), false);
    next.detach();
    shell('ip link del lan.0');
  });
});

/** Tests the way from frames to the conclusion of a trace, above all where evidence is missing. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { traceRoutes } from '../../../src/api/routes/trace.ts';
import type { RouteContext } from '../../../src/api/route.ts';
import type { AgentClient } from '../../../src/client/client.ts';
import type { Capture, ServerTrace } from '../../../src/contract/trace.ts';
import { HoldfastError } from '../../../src/errors.ts';
import { conclude } from '../../../src/trace/conclusion.ts';
import { readPacket } from '../../../src/trace/packet.ts';
import { survey } from '../../../src/trace/survey.ts';
import { Tally } from '../../../src/trace/tally.ts';
import {
  arp,
  ether,
  extension6,
  flag,
  icmp,
  ip4,
  ip6,
  join,
  tcp,
} from '../../support/native/filter-packets.ts';

const [addr, client, peer] = ['10.0.0.100', '192.0.2.7', '10.0.0.2'];
const mac = (n: number): string => `02:00:00:00:00:0${n}`;
const bytes = (count: number) => new Uint8Array(count);
const toServer = (proto: number, payload: Uint8Array, src = client) =>
  ether({ from: mac(9), to: mac(1) }, 0x800, ip4({ src, dst: addr }, proto, payload));
const fromServer = (proto: number, payload: Uint8Array, dst = client) =>
  ether({ from: mac(1), to: mac(9) }, 0x800, ip4({ src: addr, dst }, proto, payload));
const arrives = (flags: number, size = 0) =>
  toServer(6, tcp({ sport: 5000, dport: 80, flags }, bytes(size)));
const leaves = (flags: number, size = 0) =>
  fromServer(6, tcp({ sport: 80, dport: 5000, flags }, bytes(size)));
const echo = (type: number) => icmp(type, 0, [0, 7, 0, 1], bytes(8));
const claim = (n: number) =>
  ether({ from: mac(n), to: mac(1) }, 0x806, arp({ op: 2, sha: mac(n), spa: addr, tpa: peer }));
const syn = arrives(flag.syn);
const handshake = [syn, leaves(flag.syn | flag.ack), arrives(flag.ack)];
const [request, answer] = [arrives(flag.ack, 9), leaves(flag.ack, 9)];

/** Server `n` sees these frames after 2 of 5 seconds, and its filter gives this reason. */
function server(
  n: number,
  frames: readonly Uint8Array[],
  reason = 'accepted_own',
  more: Partial<Capture> = {},
): ServerTrace {
  const tally = new Tally({
    addr,
    client: null,
    mac: mac(n),
    decide: () => ({ reason, forwardedTo: null }),
  });
  for (const frame of frames) tally.add(Buffer.from(frame), 2000);
  const whole = { fromMs: 0, toMs: 5000, isCut: false, lost: 0, unsaved: 0, replayError: null };
  return {
    ...{ node: `s${n}`, module: 'web', device: 'eth0', mac: mac(n), addrs: [] },
    ...{ hasAddress: true, hasMoved: false, hook: 'tc', counters: {} },
    mode: 'vmac_invisible',
    capture: { ...whole, ...tally.result(), ...more },
  };
}

/** Returns the outcome, and the numbers of the findings. */
function told(...servers: readonly ServerTrace[]): string {
  const report = conclude({ addr, client: null, clusterAddrs: [peer], servers, untraced: [] });
  return [report.outcome, ...report.findings.map(({ code }) => code.slice(-3))].join(' ');
}

for (const [name, frames, expected] of [
  ['a request and its answer', [...handshake, request, answer], 'answered 010'],
  ['a handshake alone', handshake, 'unknown 036'],
  ["Ethernet's padding", [...handshake, join(leaves(flag.ack), bytes(6))], 'unknown 036'],
  ['a reset', [syn, leaves(flag.rst)], 'fault 011'],
  [
    'a firewall that rejects',
    [syn, fromServer(1, icmp(3, 13, [0, 0, 0, 0], syn.slice(14, 42)))],
    'fault 011',
  ],
  ['an unanswered SYN', [syn], 'fault 012'],
  [
    'an answer that is sent again and again',
    [...handshake, request, answer, answer, answer],
    'fault 013',
  ],
  [
    'a request that only the kernel confirms',
    [...handshake, request, leaves(flag.ack)],
    'fault 014',
  ],
  ['answers through another device', [syn, request], 'unknown 015'],
  [
    "another server's probe",
    [toServer(1, echo(8), peer), fromServer(1, echo(0), peer)],
    'unknown 035',
  ],
  ['a ping of the router', [fromServer(1, echo(8)), toServer(1, echo(0))], 'unknown 035'],
  ['a stranger beside good answers', [request, answer, claim(8)], 'fault 030 010'],
] as const) {
  test(`${name}: ${expected}`, () => assert.equal(told(server(1, frames)), expected));
}

test('an answer is missed only by a capture that waited for it, and lost nothing', () => {
  assert.equal(told(server(1, [syn], 'accepted_own', { toMs: 2100 })), 'unknown 036');
  assert.equal(told(server(1, [syn], 'accepted_own', { lost: 1 })), 'unknown 036 041');
});

test('the switch is blamed only if the owner would have seen the packet', () => {
  const other = server(1, [syn], 'dropped_foreign');
  assert.equal(told(other, server(2, [])), 'fault 019');
  assert.equal(told(other, server(2, [], '', { fromMs: 1900 })), 'unknown 036');
  const xdp = { hook: 'xdp-native', counters: { dropped_lease: 1 } };
  assert.equal(told(other, { ...server(2, []), ...xdp }), 'unknown 020 040 037');
  assert.equal(told(other, { ...server(2, []), ...xdp, counters: {} }), 'fault 038 020 040');
  assert.equal(
    told(other, { ...server(2, [], '', { fromMs: 1900 }), ...xdp }),
    'unknown 036 040 037',
  );
  assert.equal(told(other, server(2, [syn], 'dropped_lease')), 'fault 018');
});

test('a holder whose switch port is dead is found without any client', () => {
  const holder = { ...server(1, []), mode: 'single' } as const;
  const standby = { ...server(2, [], '', { hasAsked: true }), hasAddress: false };
  assert.equal(told(holder, standby), 'fault 033 035');
  assert.equal(told({ ...holder, hasMoved: true }, standby), 'unknown 035 043');
});

test('no cut or damaged frame makes the reader throw', () => {
  const segment = extension6(6, 0, tcp({ sport: 1, dport: 80, flags: flag.syn }));
  const six = ether(
    { from: mac(9), to: mac(1) },
    0x86dd,
    ip6({ src: 'fd00::1', dst: 'fd00::2' }, 0, segment),
  );
  assert.match(JSON.stringify(readPacket(Buffer.from(six))), /"fd00::2".*"toPort":80/);
  for (const frame of [syn, six, claim(8), toServer(1, echo(3))]) {
    for (const at of frame.keys()) {
      readPacket(Buffer.from(frame.slice(0, at)));
      for (const value of [0, 44, 58, 255]) readPacket(Buffer.from(frame.with(at, value)));
    }
  }
});

test('an older server is named, and one without the module is left out', async () => {
  const answers: Record<string, () => Promise<unknown>> = {
    s1: () => Promise.resolve(server(1, [request, answer])),
    s2: () => Promise.reject(new HoldfastError('HF-API-003')),
    s3: () => Promise.reject(new HoldfastError('HF-TRACE-001')),
  };
  const local = {
    clusterStatus: () => ({ nodes: Object.keys(answers).map((node) => ({ node, addrs: [] })) }),
    onNode: (node: string) => ({ ask: answers[node] }),
  } as unknown as AgentClient;
  const report = conclude(await survey(local, { addr, client, seconds: 2, frames: false }));
  assert.equal(report.outcome, 'unknown');
  assert.deepEqual(
    report.untraced.map(({ node, error }) => [node, error.code]),
    [['s2', 'HF-TRACE-005']],
  );
});

test('the route is for administrators, and lets only addresses into the pcap filter', () => {
  const [route] = traceRoutes({} as RouteContext);
  assert.equal(route?.role ?? 'admin', 'admin');
  assert.ok(route?.body?.safeParse({ addr, client }).success);
  for (const wrong of [{ client: `${client} or tcp` }, { client: '::1' }, { seconds: 61 }]) {
    assert.equal(route.body.safeParse({ addr, ...wrong }).success, false);
  }
});

/** Tests that the tests of the tunnel fail if it admits too much, breaks connections, or lies. */
import { test } from 'node:test';
import { skip } from '../../support/lab/support.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const program = 'native/filter/tunnel.bpf.c';
const keeper = 'dist/src/agent/network/tunnel.js';
const admission = {
  rebuilds: 'tunnel.bpf.o',
  test: ['system/native/tunnel', 'only members'],
} as const;

const bugs: readonly PlantedBug[] = [
  {
    name: 'every sender counts as a member',
    edit: [program, 'bpf_htonl(key.remote_ipv4)', 's->to[0].remote.words[3]'],
    ...admission,
    seen: /a stranger got in/,
  },
  {
    name: 'the address of a member is enough',
    edit: [program, ' || destination_mac(skb) != token', ''],
    ...admission,
    seen: /another token got in/,
  },
  {
    name: "the tunnel leads to the server's own address",
    edit: [
      keeper,
      'served.map(({ addr, card:',
      'addresses.map(({ addr }) => ({ ...served[0], addr })).map(({ addr, card:',
    ],
    test: admission.test,
    seen: /own address was reached/,
  },
  {
    name: 'a forwarded packet is taken for that of a client',
    edit: [program, 'FARM_TUNNEL_MAC(path->node)', '2'],
    rebuilds: 'tunnel.bpf.o',
    test: ['system/native/tunnel', 'only once'],
    seen: /came back/,
  },
  {
    name: 'only its programs close the device',
    edit: [keeper, 'isolate(this.name);', ''],
    test: ['system/native/tunnel', 'without its programs'],
    seen: /a stranger got in/,
  },
  {
    name: 'the MSS leaves no room for the tunnel',
    edit: [keeper, 'mtu - overheadTo(local)', 'mtu'],
    test: ['system/native/tunnel', 'with offloads'],
    seen: /mss:1448/,
  },
  {
    name: 'a server answers whatever the router sends it, as with plain ECMP',
    edit: inPrograms(
      'tables.push({ ...table, stay:',
      'tables.push({ ...table, flags: table.flags.map(() => 1), stay:',
    ),
    test: ['long/lab/farm-subnets', 'with bird'],
    seen: /broken: [1-9]/,
  },
  {
    name: 'a server joins although its tunnel is blocked',
    edit: inPrograms('this.#tunnel?.obstacle() ?? null', 'null'),
    test: ['long/lab/farm-tunnel', 'keeps a server out'],
    seen: /s4 has joined/,
  },
];

for (const bug of bugs) test(bug.name, { skip }, (t) => assertFound(t, bug));

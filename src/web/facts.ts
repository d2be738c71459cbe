/** The figures of a module on one server, as rows of a label and a value. */
import type { ModuleStatus } from '../contract/agent.ts';
import { bytes, duration, list, plural } from './lib/text.ts';

export type Fact = readonly [label: string, value: string];

export function factsOf(status: ModuleStatus): readonly Fact[] {
  return [
    ...(status.float ? floatFacts(status) : farmFacts(status)),
    ...mirrorFacts(status),
    ...cardFacts(status),
    ...(status.loopCount === 0
      ? []
      : [
          [
            'Automatic restarts',
            status.keepsTrying === true
              ? String(status.loopCount)
              : status.loopCount >= status.maxloop
                ? `all ${status.maxloop} used up`
                : `${status.loopCount} of at most ${status.maxloop}`,
          ] as const,
        ]),
  ];
}

function floatFacts({ farm, float }: ModuleStatus): readonly Fact[] {
  if (farm === null || float === undefined) return [];
  return [
    [farm.vips.length === 1 ? 'Address' : 'Addresses', list(farm.vips)],
    ['Holder', float.holder ?? 'none'],
    ['Priority', String(float.priority)],
  ];
}

function farmFacts({ farm }: ModuleStatus): readonly Fact[] {
  if (farm === null) return [];
  const all = farm.groups.reduce((sum, { buckets }) => sum + buckets, 0);
  return [
    ['Virtual IP', list(farm.vips)],
    ['Serving together', list(farm.members)],
    ...farm.groups.map(
      ({ name, power }): Fact => [
        farm.groups.length === 1 ? 'Power' : `Power in ${name}`,
        `${power}`,
      ],
    ),
    ...(all === 0 && farm.draining
      ? [
          [
            'Connections left',
            farm.groups.some(({ holding }) => holding > 0) ? 'some' : 'none',
          ] as const,
        ]
      : []),
    ['Packet filter', [farm.device, farm.hook].filter((one) => one !== null).join(', ')],
  ];
}

const reach = {
  silent: 'silent',
  heard: 'heard',
  both: 'connected',
  unknown: 'not known yet',
} as const;

function mirrorFacts({ pair, replica }: ModuleStatus): readonly Fact[] {
  const facts: Fact[] = [];
  if (pair !== null) {
    const { peer, arbiter, vip } = pair;
    if (vip !== null)
      facts.push(['Virtual IP', `${list(vip.addrs)}${vip.open ? ', answers here' : ''}`]);
    facts.push(['Other server', `${peer.node}: ${reach[peer.reach]}`]);
    const said = arbiter.state === 'ok' ? 'answers' : arbiter.why;
    // Some reasons begin with the name of the arbiter.
    const parts = said.startsWith(arbiter.text) ? [said] : [arbiter.text, said];
    facts.push(['Arbiter', parts.filter((part) => part !== '').join(': ')]);
  }
  if (replica !== null) {
    const { volumes = [] } = replica;
    const dirs = replica.directories.filter((dir) => volumes.every(({ store }) => store !== dir));
    if (dirs.length > 0) facts.push([dirs.length === 1 ? 'Directory' : 'Directories', list(dirs)]);
    const texts = volumes.map(({ dir, freeBytes }) =>
      freeBytes === null ? dir : `${dir} (${bytes(freeBytes)} free)`,
    );
    if (texts.length > 0) facts.push([texts.length === 1 ? 'Volume' : 'Volumes', list(texts)]);
    if (replica.backlog !== undefined) {
      const { bytes: size, takeoverMs } = replica.backlog;
      const time =
        takeoverMs === null ? '' : `, delays a takeover by about ${duration(takeoverMs)}`;
      facts.push(['Backlog of the secondary', size === 0 ? 'none' : `${bytes(size)}${time}`]);
    }
    for (const { node, lagBytes, lagMs, inSync, resync } of replica.distant) {
      const left = resync === null ? '' : `, ${bytes(resync.leftBytes)} left`;
      const state = inSync
        ? `${bytes(lagBytes)} and ${duration(lagMs)} behind`
        : `not up to date${left}`;
      facts.push([`Distant copy on ${node}`, state]);
    }
    const { verify } = replica;
    if (verify !== null && !verify.running) {
      const { differing } = verify;
      facts.push([
        'Last comparison',
        differing === 0 ? 'no difference' : plural(differing, 'difference'),
      ]);
    }
  }
  return facts;
}

function cardFacts({ cards = [] }: ModuleStatus): readonly Fact[] {
  return cards.map(({ addrs, device, why }) => [
    'Address',
    `${list(addrs)} on ${device ?? 'no card'}${why === '' ? '' : `: ${why}`}`,
  ]);
}

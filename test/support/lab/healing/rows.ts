/** The faults of the table of healing times. */
import type { Service } from './services.ts';

/** The monitors that ask the service itself. */
const questions = ['http', 'greeting'];

export interface Fault {
  /** What happens, as the table names it. */
  readonly name: string;
  /** The monitors that are to notice it, by the classes of their resources. */
  readonly monitors: readonly string[];
  /**
   * healed: by exactly one restart of the service. reported: nothing but an alert follows. lasting: the service cannot
   * work until the fault ends, and may be restarted in vain. started: by a start that does not count.
   */
  readonly result: 'healed' | 'started' | 'reported' | 'lasting';
  /** What Holdfast does, as the table says it. */
  readonly reaction: string;
  /** What the status must show while a fault lasts that no restart heals. */
  readonly shows?: 'an alert' | 'WAIT';
  /** A shell script. */
  readonly strike: (service: Service) => string;
  /** Ends a fault that a restart does not heal. */
  readonly undo?: (service: Service) => string;
}

export const faults: readonly Fault[] = [
  {
    name: 'is killed',
    monitors: ['unit'],
    result: 'healed',
    reaction: 'is restarted',
    strike: ({ unit }) => `systemctl kill --signal=KILL ${unit}`,
  },
  {
    name: 'is stopped with `systemctl`',
    monitors: ['unit'],
    result: 'started',
    reaction: 'is started after 30 s',
    strike: ({ unit }) => `systemctl stop ${unit}`,
  },
  {
    name: 'hangs: its processes stand still',
    monitors: questions,
    result: 'healed',
    reaction: 'is restarted',
    strike: ({ unit }) => `systemctl kill --signal=STOP ${unit}`,
  },
  {
    name: 'no longer listens on its port',
    monitors: questions,
    result: 'healed',
    reaction: 'is restarted',
    strike: ({ port }) => `ss -K -ltn 'sport = :${port}' && ! ss -Hltn 'sport = :${port}' | grep .`,
  },
  {
    name: 'has a disk with only 4 KiB left',
    monitors: ['filesystem'],
    result: 'reported',
    reaction: 'keeps running, with an alert',
    shows: 'an alert',
    strike: ({ name }) =>
      `cd /run/disks/${name} && fallocate -l $(($(stat -f -c '%a * %S' .) - 4096)) filler`,
    undo: ({ name }) => `rm /run/disks/${name}/filler`,
  },
  {
    name: 'has a disk that does not answer',
    monitors: ['disk'],
    result: 'lasting',
    reaction: 'needs the disk; an alert says so',
    shows: 'an alert',
    strike: ({ name }) => `pkill -STOP -f '^bindfs .*/run/disks/${name} '`,
    undo: ({ name }) => `pkill -CONT -f '^bindfs .*/run/disks/${name} '`,
  },
  {
    name: 'is on a server whose network link is down',
    monitors: ['intf'],
    result: 'lasting',
    reaction: 'waits until the link is back',
    shows: 'WAIT',
    strike: () => 'ip link set eth0 down',
    undo: () => 'ip link set eth0 up',
  },
];

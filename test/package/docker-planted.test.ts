/** Tests that the tests fail if the preset for Docker loses a container, or leaves one behind. */
import { describe, test } from 'node:test';
import { lacksForSystemd } from '../support/lab/systemd-host.ts';
import { assertFound, type PlantedBug } from '../support/planted.ts';

const inScripts = (name: string) => ['package/docker-scripts', name] as const;

const bugs: readonly PlantedBug[] = [
  {
    name: 'a stop forgets which containers ran',
    edit: ['presets/docker/unit.conf', 'ExecStop=', '#'],
    test: inScripts('a stop brings back'),
    seen: /expected: 'busy guest'/,
  },
  {
    name: 'containers go on writing after dockerd was killed',
    edit: ['presets/docker/before_start', 'kill -KILL', 'true'],
    test: inScripts('a killed dockerd'),
    seen: /a container is left/,
  },
  {
    name: 'the reserve is not given up on a full disk',
    edit: ['presets/docker/running', '-ge 32', '-ge 0'],
    test: inScripts('(?:a stop brings back|Docker starts on a disk)'),
    seen: /docker\.service/,
  },
  {
    name: 'the bridges of former networks stay',
    edit: ['presets/docker/before_start', 'ip link delete', 'true'],
    test: inScripts('a killed dockerd'),
    seen: /a network is left/,
  },
];

describe('planted bugs of the preset for Docker', { skip: lacksForSystemd() }, () => {
  for (const bug of bugs) test(bug.name, (t) => assertFound(t, bug));
});

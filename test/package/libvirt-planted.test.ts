/** Tests that the tests fail if a guest can run twice, or on memory that is older than its disks. */
import { describe, test } from 'node:test';
import { lacksForSystemd } from '../support/lab/systemd-host.ts';
import { assertFound, inPrograms, type PlantedBug } from '../support/planted.ts';

const underFaults = (name: string) => ['package/libvirt-faults', name] as const;

const bugs: readonly PlantedBug[] = [
  {
    name: "the guard lets a guest's frames out after the lease",
    edit: ['native/filter/guest.bpf.c', 'return TC_ACT_SHOT', 'return TC_ACT_OK'],
    rebuilds: 'guest.bpf.o',
    test: underFaults('whose Holdfast is frozen'),
    seen: /frames of two guests at once/,
  },
  {
    name: 'memory is restored onto a disk that has changed',
    edit: inPrograms('isUsable ? "usable" : "outdated"', '"usable"'),
    test: underFaults('onto a disk that has changed'),
    seen: /the memory was restored/,
  },
  {
    name: 'the seal of the memory outlasts its use',
    edit: inPrograms('await rm(this.#sealFile);', ''),
    test: underFaults('is used only once'),
    seen: /the memory was offered again/,
  },
  {
    name: 'a disk counts as present on the standby if its name exists there',
    edit: inPrograms('.flatMap(disksOf).filter(isWritable)', '.slice(0, 0)'),
    test: underFaults('disk of the same name'),
    seen: /the namesake is accepted/,
  },
  {
    name: 'autostart starts a second guest',
    edit: ['presets/libvirt/hook', 'exit 1', 'exit 0'],
    test: underFaults('autostart'),
    seen: /a second guest runs/,
  },
];

describe('planted bugs of the preset for libvirt', { skip: lacksForSystemd() }, () => {
  for (const bug of bugs) test(bug.name, (t) => assertFound(t, bug));
});

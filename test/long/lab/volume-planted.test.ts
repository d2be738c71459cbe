/** Tests that the tests fail if a volume is less safe than a directory. */
import { describe, test } from 'node:test';
import { skip } from '../../support/lab/support.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const native = (right: string, wrong: string): Pick<PlantedBug, 'edit' | 'rebuilds'> => ({
  edit: ['native/replica/worker/image_command.cc', right, wrong],
  rebuilds: 'holdfast-replica',
});
const inPair = (name: string) => ['system/lab/pair-volume', name] as const;
const onDeath = (name: string) => ['long/lab/volume-dead-engine', name] as const;

const bugs: readonly PlantedBug[] = [
  {
    name: 'the role ends while the volume is still mounted',
    edit: inPrograms('if (volumesOf(config).length === 0)', 'if (config)'),
    test: inPair('a swap carries'),
    // Whether files are missing depends on the last regular flush.
    seen: /expected: '(?:300)?'/,
  },
  {
    name: 'the next agent does not flush the volume',
    edit: inPrograms('isMounted || isServing', 'isMounted && !isServing'),
    test: inPair('what nobody syncs'),
    seen: /the write to arrive/,
  },
  {
    name: 'a discard gives blocks back',
    edit: inPrograms('stores === 0', 'stores >= 0'),
    test: inPair('every block stays reserved'),
    seen: /has reserved only/,
  },
  {
    name: 'a mount that another namespace keeps goes on taking writes',
    ...native('is_mounted_anywhere(loop); waited_ms', 'false; waited_ms'),
    test: inPair('a namespace that keeps'),
    seen: /accepted/,
  },
  {
    name: 'an image that is mounted by hand goes unnoticed',
    ...native('errno == EAGAIN', 'false'),
    test: inPair('its image is sound'),
    seen: /is mounted, or open for writing/,
  },
  {
    name: 'nothing keeps the connections of a dead engine',
    ...native('(void)getchar();', 'kept.clear(), (void)getchar();'),
    test: onDeath('no client gets'),
    seen: /confirmed files are lost/,
  },
  {
    name: 'the keeper ends with its agent',
    ...native('sleep(linger_s);', ''),
    test: onDeath('if the agent dies'),
    seen: /confirmed files are lost/,
  },
  {
    name: 'the keeper waits for a stop script that waits for it',
    edit: inPrograms('this.#keeper.letGoSoon()', 'void 0'),
    test: onDeath('a stop script that waits'),
    seen: /a new engine/,
  },
  {
    name: 'a new volume hides files',
    ...native('std::ranges::any_of(names, is_data)', 'names.empty() && is_data("lost+found")'),
    test: ['long/lab/volume-faults', 'a new volume does not hide'],
    seen: /would hide the files/,
  },
  {
    name: 'the second copy trusts sizes and mtimes',
    edit: ['dist/src/protect/volume-files.js', 'original ? changed : []', '[]'],
    test: ['system/protect/volume-files', 'what changes during the first copy'],
    seen: /two old/,
  },
];

describe('planted bugs of volumes', { skip }, () => {
  for (const bug of bugs) test(bug.name, (t) => assertFound(t, bug));
});

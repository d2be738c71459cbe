/** Finds modules, servers and pages by a part of their names. */
import { useId, useState } from 'preact/hooks';
import { allServers, moduleNames } from '../lib/live.ts';
import { go, link } from '../lib/route.ts';
import { Dialog } from './dialog.tsx';

interface Found {
  readonly kind: string;
  readonly name: string;
  readonly target: string;
}

const pages: readonly (readonly [string, string])[] = [
  ['Overview', ''],
  ['Alerts', 'alerts'],
  ['Activity', 'activity'],
  ['Cluster', 'cluster'],
  ['Detection', 'detection'],
  ['People', 'people'],
  ['Add a module', 'new'],
];
const most = 12;

function search(text: string): readonly Found[] {
  const wanted = text.trim().toLowerCase();
  const all: Found[] = [
    ...moduleNames.value.map((name) => ({ kind: 'Module', name, target: link('modules', name) })),
    ...allServers().map(({ node }) => ({
      kind: 'Server',
      name: node,
      target: link('servers', node),
    })),
    ...pages.map(([name, path]) => ({ kind: 'Page', name, target: link(path) })),
  ];
  const at = ({ name }: Found): number => name.toLowerCase().indexOf(wanted);
  return all
    .filter((one) => at(one) >= 0)
    .sort((a, b) => Math.min(at(a), 1) - Math.min(at(b), 1))
    .slice(0, most);
}

export function Search({ onClose }: { readonly onClose: () => void }) {
  const [text, setText] = useState('');
  const [chosen, setChosen] = useState(0);
  const id = useId();
  const found = search(text);
  const current = found[Math.min(chosen, found.length - 1)];
  const open = (one: Found | undefined): void => {
    if (one === undefined) return;
    onClose();
    go(one.target);
  };
  const onKey = (event: KeyboardEvent): void => {
    if (event.key === 'ArrowDown') setChosen(Math.min(chosen + 1, found.length - 1));
    else if (event.key === 'ArrowUp') setChosen(Math.max(chosen - 1, 0));
    else if (event.key === 'Enter') open(current);
    else return;
    event.preventDefault();
  };
  return (
    <Dialog title="Search" onClose={onClose}>
      <input
        class="search"
        type="text"
        role="combobox"
        aria-label="A part of a name"
        placeholder="Module, server or page"
        aria-expanded="true"
        aria-controls={`${id}-list`}
        aria-activedescendant={
          current === undefined ? undefined : `${id}-${found.indexOf(current)}`
        }
        autofocus
        value={text}
        onInput={(event) => {
          setText(event.currentTarget.value);
          setChosen(0);
        }}
        onKeyDown={onKey}
      />
      <ul class="found" role="listbox" id={`${id}-list`} aria-label="Results">
        {found.map((one, at) => (
          <li
            key={one.target}
            id={`${id}-${at}`}
            role="option"
            aria-selected={one === current}
            onClick={() => open(one)}
          >
            <span>{one.name}</span> <span class="muted">{one.kind}</span>
          </li>
        ))}
        {found.length === 0 && <li class="muted">Nothing has this in its name.</li>}
      </ul>
    </Dialog>
  );
}

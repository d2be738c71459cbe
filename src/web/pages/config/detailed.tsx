/** The configuration as text: errors at their lines, and help for the element at the cursor. */
import { useEffect, useRef, useState } from 'preact/hooks';
import type { FilledForm, SchemaElement } from '../../../contract/answers/configuration.ts';
import type { ErrorRecord } from '../../../errors.ts';
import { call } from '../../lib/api.ts';
import { placeAt, type XmlPlace } from '../../lib/xml-place.ts';
import { Editor, type EditorControl } from '../../parts/editor.tsx';
import { marked, upper } from '../../parts/notice.tsx';

/** Every error once, in the order of the lines. */
function recordsOf(filled: FilledForm | null, kind: 'errors' | 'warnings'): readonly ErrorRecord[] {
  if (filled === null) return [];
  const all = [...filled[kind], ...filled.form.flatMap((field) => field[kind])];
  const unique = new Map(all.map((one) => [`${one.line} ${one.code} ${one.message}`, one]));
  return [...unique.values()].sort((a, b) => (a.line ?? 0) - (b.line ?? 0));
}

export function Detailed({
  filled,
  xml,
  onXml,
}: {
  readonly filled: FilledForm | null;
  readonly xml: string;
  readonly onXml: (xml: string) => void;
}) {
  const control = useRef<EditorControl>(null);
  const [position, setPosition] = useState(0);
  const errors = recordsOf(filled, 'errors');
  const warnings = recordsOf(filled, 'warnings');
  const wrong = [...new Set(errors.flatMap(({ line }) => line ?? []))];
  return (
    <div class="editor-sides">
      <div>
        <Editor
          label="userconfig.xml"
          value={xml}
          onValue={onXml}
          marked={wrong}
          onCursor={setPosition}
          control={control}
        />
        <div aria-live="polite">
          {errors.length === 0 && filled !== null && <p class="muted">No errors.</p>}
          <Mistakes records={errors} tone="mistake" control={control} />
          <Mistakes records={warnings} tone="doubt" control={control} />
        </div>
      </div>
      <Help place={placeAt(xml, position)} />
    </div>
  );
}

/** Messages that begin with an attribute keep its spelling. */
const sentence = (text: string): string => (/^[\w:.-]+="/.test(text) ? `${text}.` : upper(text));

function Mistakes({
  records,
  tone,
  control,
}: {
  readonly records: readonly ErrorRecord[];
  readonly tone: 'mistake' | 'doubt';
  readonly control: { readonly current: EditorControl | null };
}) {
  if (records.length === 0) return null;
  return (
    <ul class="mistakes" aria-label={tone === 'mistake' ? 'Errors' : 'Warnings'}>
      {records.map(({ code, line, message, hint }) => (
        <li key={`${line} ${code} ${message}`}>
          {line !== undefined && (
            <button type="button" onClick={() => control.current?.goTo(line)}>
              Line {line}
            </button>
          )}
          <span>
            <span class={tone}>{sentence(message)}</span> {hint !== '' && marked(upper(hint))}{' '}
            <small class="muted">{code}</small>
          </span>
        </li>
      ))}
    </ul>
  );
}

let schema: SchemaElement | null = null;

/** Returns the innermost element of a path that the schema knows. */
function elementAt(root: SchemaElement, path: readonly string[]): SchemaElement | null {
  const [first, ...rest] = path;
  if (first === undefined) return null;
  let found = first === root.name ? root : null;
  for (const name of rest) {
    const next = found?.children.find((child) => child.name === name);
    if (next === undefined) return found;
    found = next;
  }
  return found;
}

function Help({ place: { path, attribute } }: { readonly place: XmlPlace }) {
  const [known, setKnown] = useState(schema);
  useEffect(() => {
    if (schema !== null) return;
    call<SchemaElement>('api/v1/schema/userconfig').then(
      (root) => {
        schema = root;
        setKnown(root);
      },
      // Without it, the editor works all the same.
      () => undefined,
    );
  }, []);
  const element = known === null ? null : elementAt(known, path);
  if (element === null) {
    return (
      <aside class="element-help muted" aria-label="Help">
        Put the cursor into an element to see what it does.
      </aside>
    );
  }
  const { name, text, attributes, children } = element;
  const sorted = attributes.toSorted(
    (a, b) => Number(b.name === attribute) - Number(a.name === attribute),
  );
  return (
    <aside class="element-help" tabIndex={0} aria-label="Help">
      <h3>
        <code>&lt;{name}&gt;</code>
      </h3>
      <p>{marked(text)}</p>
      {sorted.length > 0 && (
        <dl>
          {sorted.map((one) => (
            <div key={one.name} class={one.name === attribute ? 'current' : ''}>
              <dt>
                {one.name}
                {one.required && <span class="muted"> (needed)</span>}
              </dt>
              <dd>
                {marked(one.text)}{' '}
                <span class="muted">
                  {one.values.length > 0 ? one.values.join(', ') : one.wanted}
                  {one.preset !== null && one.preset !== '' && `; ${one.preset} by default`}
                </span>
              </dd>
            </div>
          ))}
        </dl>
      )}
      {children.length > 0 && (
        <p class="muted">Can contain: {children.map((child) => `<${child.name}>`).join(', ')}</p>
      )}
    </aside>
  );
}

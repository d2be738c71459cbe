/** The configuration of a module: as a form or as text, with its former versions. */
import { useEffect, useState } from 'preact/hooks';
import { Refusal } from '../lib/api.ts';
import { readEverywhere, type StoredEverywhere } from '../lib/configuration.ts';
import { useDraft, warnBeforeClosing } from '../lib/drafts.ts';
import { mistakesOf, useFilling } from '../lib/fill.ts';
import { cell, names } from '../lib/live.ts';
import { may } from '../lib/session.ts';
import { list } from '../lib/text.ts';
import { Difference } from '../parts/diff.tsx';
import { MacroForm } from '../parts/form.tsx';
import { ErrorNotice, Notice, RecordText } from '../parts/notice.tsx';
import { Apply } from './config/apply.tsx';
import { Detailed } from './config/detailed.tsx';
import { Versions } from './config/versions.tsx';
import '../styles/editor.css';
import '../styles/form.css';

export interface Draft {
  /** The text that was in force when the draft was begun. */
  readonly base: string;
  readonly xml: string;
  /** What was typed into the form and is not in `xml` yet. */
  readonly values: Readonly<Record<string, string>>;
}

export function Configuration({ parts }: { readonly parts: readonly string[] }) {
  const module = parts[1] ?? '';
  const nodes = names.value.filter((node) => cell(module, node).value !== null);
  const [stored, setStored] = useState<StoredEverywhere | null>(null);
  const [error, setError] = useState<unknown>(null);
  const load = async (): Promise<void> => {
    try {
      setStored(await readEverywhere(module, nodes));
      setError(null);
    } catch (failure) {
      setError(failure);
    }
  };
  const key = JSON.stringify([module, nodes]);
  useEffect(() => {
    if (may('admin')) void load();
  }, [key]);
  if (!may('admin')) {
    return (
      <Notice tone="idle">
        <p>Only administrators can see the configuration, because it may contain passwords.</p>
      </Notice>
    );
  }
  if (error instanceof Refusal && error.status === 404) {
    return (
      <Notice tone="warn">
        <p>
          These servers have an older version, which cannot show the configuration here. Use{' '}
          <code>holdfast config {module}</code>.
        </p>
      </Notice>
    );
  }
  if (error !== null) {
    return (
      <>
        <ErrorNotice error={error} />
        <button type="button" onClick={() => void load()}>
          Try again
        </button>
      </>
    );
  }
  if (stored === null) return <p class="muted loading">Reading the configuration …</p>;
  return <Edit key={module} module={module} nodes={nodes} stored={stored} onReload={load} />;
}

function Edit({
  module,
  nodes,
  stored,
  onReload,
}: {
  readonly module: string;
  readonly nodes: readonly string[];
  readonly stored: StoredEverywhere;
  readonly onReload: () => Promise<void>;
}) {
  const [first, ...others] = stored.all;
  const current = first?.config.xml ?? '';
  const [draft, setDraft, latest] = useDraft<Draft>(`config ${module}`);
  const { base, xml, values } = draft ?? { base: current, xml: current, values: {} };
  const change = (next: Partial<Draft>): void => setDraft({ base, xml, values, ...next });
  const node = first?.node ?? '';
  const { filled, reviewed, error, review } = useFilling({ node, module, xml, values });
  const fields = filled?.form ?? first?.config.form ?? [];
  const [isText, setText] = useState<boolean | null>(null);
  const showsText = isText ?? (first?.config.form.length ?? 0) === 0;
  const isChanged = xml !== base || Object.keys(values).length > 0;
  useEffect(() => (isChanged ? warnBeforeClosing() : undefined), [isChanged]);
  const differing = others.filter(({ config }) => config.xml !== current);

  /** Writes what was typed into the form into the text. Resolves with null if the server cannot do it. */
  const settled = async (): Promise<string | null> => {
    if (Object.keys(values).length === 0) return xml;
    const next = await review();
    if (next === null) return null;
    // Fields that were changed during the review keep what was typed.
    const typed = Object.entries(latest()?.values ?? {}).filter(
      ([name, value]) => values[name] !== value,
    );
    setDraft({ base, xml: next.xml, values: Object.fromEntries(typed) });
    return next.xml;
  };
  const show = async (text: boolean): Promise<void> => {
    if (!text || (await settled()) !== null) setText(text);
  };
  return (
    <div class="config">
      {differing.length > 0 && (
        <Notice tone="warn">
          <p>
            {list(differing.map((one) => one.node))} {differing.length === 1 ? 'has' : 'have'}{' '}
            another configuration than {node}, which is shown here. Applying it makes all servers
            equal.
          </p>
          <Difference
            before={differing[0]?.config.xml ?? ''}
            after={current}
            label={`Difference between ${differing[0]?.node} and ${node}`}
          />
        </Notice>
      )}
      <div class="choice" role="group" aria-label="How to edit">
        <button type="button" aria-pressed={!showsText} onClick={() => void show(false)}>
          Easy
        </button>
        <button type="button" aria-pressed={showsText} onClick={() => void show(true)}>
          Detailed
        </button>
      </div>
      {error !== null && <ErrorNotice error={error} />}
      {showsText ? (
        <Detailed filled={filled} xml={xml} onXml={(next) => change({ xml: next })} />
      ) : (
        <Easy
          fields={fields}
          values={values}
          reviewed={reviewed}
          onValue={(name, value) => change({ values: { ...values, [name]: value } })}
        />
      )}
      {!showsText && filled !== null && filled.errors.length > 0 && (
        <Notice>
          {filled.errors.map((one) => (
            <RecordText key={one.code + one.message} record={one} />
          ))}
        </Notice>
      )}
      <Apply
        module={module}
        nodes={nodes}
        silent={stored.silent}
        base={base}
        isChanged={isChanged || stored.all.some(({ config }) => !config.isApplied)}
        isDifferent={differing.length > 0}
        known={stored.all.map(({ config }) => config.xml)}
        mistakes={filled === null ? 0 : mistakesOf(filled)}
        text={settled}
        onBase={(next) => change({ base: next })}
        onDiscard={() => setDraft(undefined)}
        onApplied={async (applied) => {
          await onReload();
          // What was typed in the meantime stays a draft.
          const now = latest();
          const isTyped =
            applied !== null &&
            now !== undefined &&
            (now.xml !== applied || Object.keys(now.values).length > 0);
          setDraft(isTyped ? { ...now, base: applied } : undefined);
        }}
      />
      <Versions
        module={module}
        node={node}
        versions={first?.config.versions ?? []}
        onRestore={(former) => {
          change({ xml: former, values: {} });
          setText(true);
        }}
      />
    </div>
  );
}

function Easy({ fields, ...rest }: Omit<Parameters<typeof MacroForm>[0], 'isStrict'>) {
  if (fields.length > 0) return <MacroForm fields={fields} isStrict {...rest} />;
  return (
    <p>
      This configuration has no <code>&lt;macro&gt;</code> elements, which would be fields here. Use
      the detailed view.
    </p>
  );
}

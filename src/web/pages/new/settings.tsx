/** The settings of a new module, its servers and what they need first. Installs it on all of them, or on none. */
import { useRef, useState } from 'preact/hooks';
import type {
  FilledForm,
  Template,
  TogetherAnswer,
} from '../../../contract/answers/configuration.ts';
import { call, Refusal } from '../../lib/api.ts';
import { useDraft, withoutSecrets } from '../../lib/drafts.ts';
import { mistakesOf, useFilling } from '../../lib/fill.ts';
import { allServers, moduleNames, names } from '../../lib/live.ts';
import { go, link } from '../../lib/route.ts';
import { freeName, list, plural } from '../../lib/text.ts';
import { ArbiterChoice, useArbiter } from '../../parts/arbiter.tsx';
import { MacroForm } from '../../parts/form.tsx';
import { Markdown } from '../../parts/markdown.tsx';
import { Needs, needsOf, useNeeds } from '../../parts/needs.tsx';
import { ErrorNotice, Notice, RecordText, upper } from '../../parts/notice.tsx';
import { TogetherResult } from '../../parts/together.tsx';
import { ArrivalFields } from './arrival.tsx';

interface Draft {
  readonly name: string;
  readonly nodes: readonly string[] | null;
  readonly values: Readonly<Record<string, string>>;
  readonly arrival?: string;
}

const storable = (draft: Draft): Draft => ({ ...draft, values: withoutSecrets(draft.values) });

type Outcome =
  | { readonly kind: 'error'; readonly error: unknown }
  | { readonly kind: 'refused'; readonly answer: TogetherAnswer }
  | { readonly kind: 'unprepared' | 'arbiter' | 'taken' };

export function Settings({ template }: { readonly template: Template }) {
  const { mode, title, readme, xml } = template;
  const [draft, setDraft] = useDraft<Draft>(`new ${template.name}`, { storable });
  // Chosen once, so that it does not change while somebody else installs a module.
  const [proposed] = useState(() => freeName(template.name, moduleNames.value));
  const {
    name,
    values,
    arrival = '',
  }: Omit<Draft, 'nodes'> = draft ?? { name: proposed, values: {} };
  const all = names.value;
  const nodes = (draft?.nodes ?? (mode === 'mirror' ? all.slice(0, 2) : all)).filter((node) =>
    all.includes(node),
  );
  const change = (next: Partial<Draft>): void =>
    setDraft({ name, nodes: draft?.nodes ?? null, values, arrival, ...next });
  const { filled, reviewed, error, review } = useFilling({
    node: nodes[0] ?? '',
    module: name,
    xml,
    values,
    arrival: arrival || undefined,
    picksNetwork: mode === 'mirror',
  });
  const fields = filled?.form ?? template.form;
  const order = { module: name, template: template.name, xml: filled?.xml ?? xml, nodes };
  const needed = useNeeds(order);
  const [isStrict, setStrict] = useState(false);
  const [isForced, setForced] = useState(false);
  const [isBusy, setBusy] = useState(false);
  const [outcome, setOutcome] = useState<Outcome | null>(null);
  const form = useRef<HTMLFormElement>(null);
  const isTaken = moduleNames.value.includes(name) && !isBusy;
  const isRightNumber = mode === 'mirror' ? nodes.length === 2 : nodes.length >= 1;

  const arbiter = useArbiter(mode === 'mirror', nodes[0] ?? '');
  // The section stays once it is there, so that nothing jumps after the choice.
  const lackedArbiter = useRef(false);
  lackedArbiter.current ||= arbiter.answer?.type === 'operator' || arbiter.error !== null;

  const install = async (): Promise<Outcome | null> => {
    const result = await review();
    // Why there is no review is shown above the button.
    if (result === null || mistakesOf(result) > 0) return null;
    const complete = result.xml;
    if (!isForced) {
      // A server that cannot tell what it needs does not prevent the installation.
      const found = await needsOf({ ...order, xml: complete }).catch(() => null);
      if (found?.isReady === false) {
        void needed.check();
        return { kind: 'unprepared' };
      }
    }
    if (mode === 'mirror' && arbiter.answer === null) return { kind: 'arbiter' };
    if (lackedArbiter.current && arbiter.isChanged) {
      if (!(await arbiter.apply())) return { kind: 'arbiter' };
    }
    const json = { template: template.name, xml: complete, nodes };
    try {
      const path = `api/v1/cluster/modules/${encodeURIComponent(name)}`;
      const answer = await call<TogetherAnswer>(path, { method: 'POST', json });
      const errors = answer.servers.flatMap((one) => one.errors);
      if (errors.some(({ code }) => code === 'HF-MODULE-003')) return { kind: 'taken' };
      if (!answer.applied) return { kind: 'refused', answer };
    } catch (failure) {
      return { kind: 'error', error: failure };
    }
    setDraft(undefined);
    go(link('new', template.name, name));
    return null;
  };
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (isBusy) return;
    setStrict(true);
    setOutcome(null);
    if (isTaken || name === '' || !isRightNumber) {
      focusFirst(form.current);
      return;
    }
    setBusy(true);
    setOutcome(await install());
    setBusy(false);
    focusFirst(form.current);
  };
  return (
    <>
      <p class="back">
        <a href={link('new')}>Add a module</a>
      </p>
      <h1 tabIndex={-1}>{title.replace(/\.$/, '')}</h1>
      <form class="steps" ref={form} noValidate onSubmit={(event) => void submit(event)}>
        <section>
          <h2>Settings</h2>
          <NameField
            name={name}
            isTaken={isTaken}
            error={error}
            onName={(next) => change({ name: next })}
          />
          {fields.some(({ kind }) => kind === 'address') && (
            <ArrivalFields value={arrival} onValue={(next) => change({ arrival: next })} />
          )}
          <MacroForm
            fields={fields}
            values={values}
            reviewed={reviewed}
            isStrict={isStrict}
            onValue={(key, value) => change({ values: { ...values, [key]: value } })}
          />
          {filled !== null && isStrict && <Others filled={filled} />}
        </section>
        <section>
          <h2>Servers</h2>
          <Servers
            nodes={nodes}
            isMirror={mode === 'mirror'}
            isRightNumber={isRightNumber}
            onNodes={(next) => change({ nodes: next })}
          />
        </section>
        {lackedArbiter.current && (
          <section>
            <h2>If a server fails</h2>
            <ArbiterChoice {...arbiter} />
            <p class="muted">
              This applies to all mirrors of the cluster. If nobody but you decides, the virtual IP
              does not work: clients have to use the address of the server.
            </p>
          </section>
        )}
        {nodes.length > 0 && (
          <section id="needs">
            <h2>What must be there first</h2>
            <Needs {...needed} hasArbiter={arbiter.picked?.type !== 'operator'} />
            <details>
              <summary>More about this module</summary>
              <Markdown text={readme.replace(/^#.*\n/, '')} />
            </details>
          </section>
        )}
        <section>
          <div aria-live="polite">
            {error !== null && !isNameWrong(error) && <Failure error={error} />}
            {outcome?.kind === 'error' && <Failure error={outcome.error} />}
            {outcome?.kind === 'taken' && <Taken name={name} />}
            {outcome?.kind === 'refused' && <TogetherResult answer={outcome.answer} />}
            {outcome?.kind === 'arbiter' && (
              <p class="mistake">
                The arbiter could not be set, so nothing was installed: see &quot;If a server
                fails&quot;.
              </p>
            )}
            {outcome?.kind === 'unprepared' && (
              <Notice tone="warn">
                <p>Something is still to be done on the servers: see above.</p>
                <label class="check">
                  <input
                    type="checkbox"
                    checked={isForced}
                    onChange={(event) => setForced(event.currentTarget.checked)}
                  />
                  <span>Install the module all the same, and do it before the start</span>
                </label>
              </Notice>
            )}
            {isStrict && !isBusy && <Summary filled={filled} />}
          </div>
          <button type="submit" class="primary" disabled={isBusy}>
            {isBusy ? 'Installing …' : `Install on ${list(nodes) || 'the servers'}`}
          </button>
          <p class="muted">
            Installs the module on all of these servers, or on none. It does not start yet.
          </p>
        </section>
      </form>
    </>
  );
}

/** Moves the focus to the first field with an error, once it is drawn. */
function focusFirst(form: HTMLFormElement | null): void {
  requestAnimationFrame(() =>
    form?.querySelector<HTMLElement>('[aria-invalid="true"]')?.focus({ preventScroll: false }),
  );
}

const isNameWrong = (error: unknown): error is Refusal =>
  error instanceof Refusal && error.code === 'HF-MODULE-001';

function NameField({
  name,
  isTaken,
  error,
  onName,
}: {
  readonly name: string;
  readonly isTaken: boolean;
  readonly error: unknown;
  readonly onName: (name: string) => void;
}) {
  const isWrong = isNameWrong(error);
  const isInvalid = isTaken || isWrong || name === '';
  return (
    <div class={`macro ${isInvalid ? 'wrong' : ''}`}>
      <label for="module-name">Name of the module</label>
      <input
        id="module-name"
        value={name}
        maxLength={32}
        autocomplete="off"
        spellcheck={false}
        aria-invalid={isInvalid}
        aria-describedby="module-name-help"
        onInput={(event) => onName(event.currentTarget.value.trim())}
      />
      <div id="module-name-help">
        {isTaken && (
          <p class="mistake">
            There is a module with this name. <a href={link('modules', name)}>Open it</a>, or choose
            another name.
          </p>
        )}
        {isWrong && (
          <p class="mistake">
            {upper(error.message)} {upper(error.hint)}
          </p>
        )}
        {name === '' && <p class="mistake">The module needs a name.</p>}
        <p class="muted">For commands, logs and this console. It cannot be changed later.</p>
      </div>
    </div>
  );
}

function Servers({
  nodes,
  isMirror,
  isRightNumber,
  onNodes,
}: {
  readonly nodes: readonly string[];
  readonly isMirror: boolean;
  readonly isRightNumber: boolean;
  readonly onNodes: (nodes: readonly string[]) => void;
}) {
  const all = allServers();
  if (isMirror && all.length < 2) {
    return (
      <Notice tone="warn">
        <p>
          This needs two servers, and the cluster has only {list(names.value)}.{' '}
          <a href={link('cluster')}>Add a server</a> first. What you have typed stays here.
        </p>
      </Notice>
    );
  }
  return (
    <fieldset>
      <legend class="muted">{isMirror ? 'Exactly two servers' : 'One or more servers'}</legend>
      {all.map(({ node, error }) => (
        <label class="check" key={node}>
          <input
            type="checkbox"
            checked={nodes.includes(node)}
            aria-invalid={!isRightNumber}
            onChange={(event) => {
              const isOn = event.currentTarget.checked;
              onNodes(names.value.filter((one) => (one === node ? isOn : nodes.includes(one))));
            }}
          />
          <span>
            {node}
            {error !== null && <span class="mistake"> does not answer</span>}
          </span>
        </label>
      ))}
      {!isRightNumber && (
        <p class="mistake" role="alert">
          {isMirror
            ? `Choose two servers; ${plural(nodes.length, 'is', 'are')} chosen.`
            : 'Choose at least one server.'}
        </p>
      )}
    </fieldset>
  );
}

/** Errors that belong to no field. */
function Others({ filled }: { readonly filled: FilledForm }) {
  if (filled.errors.length === 0) return null;
  return (
    <Notice>
      {filled.errors.map((error) => (
        <RecordText key={error.code + error.message} record={error} />
      ))}
    </Notice>
  );
}

function Summary({ filled }: { readonly filled: FilledForm | null }) {
  const count = filled === null ? 0 : mistakesOf(filled);
  if (count === 0) return null;
  return (
    <p class="mistake">
      {plural(count, 'setting needs', 'settings need')} your attention: see above.
    </p>
  );
}

function Failure({ error }: { readonly error: unknown }) {
  const isOlder = error instanceof Refusal && error.code === 'HF-API-003';
  if (!isOlder) return <ErrorNotice error={error} />;
  return (
    <Notice tone="warn">
      <p>
        This server has an older version, which cannot install modules from this page. Use{' '}
        <code>holdfast module install</code>.
      </p>
    </Notice>
  );
}

/** Another administrator was quicker. */
function Taken({ name }: { readonly name: string }) {
  return (
    <Notice>
      <p>
        Somebody else has just installed a module with the name {name}, and nothing was changed.{' '}
        <a href={link('modules', name)}>Look at it</a>, or choose another name above. What you have
        typed stays here.
      </p>
    </Notice>
  );
}

/** Shows what would change, and applies it on all servers or on none. */
import { useState } from 'preact/hooks';
import type { TogetherAnswer } from '../../../contract/answers/configuration.ts';
import { call, Refusal } from '../../lib/api.ts';
import { readEverywhere } from '../../lib/configuration.ts';
import { list, plural } from '../../lib/text.ts';
import { Difference } from '../../parts/diff.tsx';
import { ErrorNotice, Notice } from '../../parts/notice.tsx';
import { TogetherResult } from '../../parts/together.tsx';

export interface ApplyProps {
  readonly module: string;
  readonly nodes: readonly string[];
  readonly silent: readonly string[];
  /** The text in force when the draft was begun. */
  readonly base: string;
  readonly isChanged: boolean;
  /** True if the servers differ, so that even an unchanged text can be applied. */
  readonly isDifferent: boolean;
  /** The texts that the servers had when the page read them. */
  readonly known: readonly string[];
  readonly mistakes: number;
  /** Returns the text of the draft, or null if the server cannot complete it. */
  readonly text: () => Promise<string | null>;
  readonly onBase: (base: string) => void;
  readonly onDiscard: () => void;
  /** Reads again what is in force after `xml` was applied, or after somebody else has applied something. */
  readonly onApplied: (xml: string | null) => Promise<void>;
}

type State =
  | { readonly kind: 'idle' | 'busy' }
  | { readonly kind: 'done'; readonly on: readonly string[] }
  | { readonly kind: 'shown'; readonly xml: string }
  | {
      readonly kind: 'overtaken';
      readonly xml: string;
      readonly theirs: string;
    }
  | { readonly kind: 'refused'; readonly answer: TogetherAnswer }
  | { readonly kind: 'failed'; readonly error: unknown };

export function Apply(props: ApplyProps) {
  const { module, nodes, silent, base, isChanged, isDifferent, known, mistakes } = props;
  const { text, onBase, onDiscard, onApplied } = props;
  const [state, setState] = useState<State>({ kind: 'idle' });
  const [isForced, setForced] = useState(false);

  const guarded = async (work: () => Promise<State>): Promise<void> => {
    setState({ kind: 'busy' });
    setState(await work().catch((error: unknown): State => ({ kind: 'failed', error })));
  };
  /** Looks again at what is in force, because somebody else may have applied something. */
  const overtaken = async (xml: string): Promise<State | null> => {
    const { all } = await readEverywhere(module, nodes);
    const other = all.find(
      ({ config: { xml: theirs } }) =>
        theirs !== base && theirs !== xml && !(isDifferent && known.includes(theirs)),
    );
    if (other === undefined) return null;
    return { kind: 'overtaken', xml, theirs: other.config.xml };
  };
  const show = () =>
    guarded(async () => {
      const xml = await text();
      if (xml === null) return { kind: 'idle' };
      return (await overtaken(xml)) ?? { kind: 'shown', xml };
    });
  const apply = (xml: string) =>
    guarded(async () => {
      const changed = await overtaken(xml);
      if (changed !== null) return changed;
      const path = `api/v1/cluster/modules/${encodeURIComponent(module)}/config`;
      const json = { xml, nodes, force: isForced };
      const answer = await call<TogetherAnswer>(path, { method: 'PUT', json });
      if (!answer.applied) return { kind: 'refused', answer };
      await onApplied(xml);
      const on = answer.servers.filter(({ status }) => status !== null).map(({ node }) => node);
      return { kind: 'done', on };
    });

  if (state.kind === 'done' && !isChanged) {
    return (
      <Notice tone="good">
        <p>Applied on {list(state.on)}.</p>
      </Notice>
    );
  }
  if (!isChanged && !isDifferent) {
    const heard = nodes.filter((node) => !silent.includes(node));
    return <p class="muted">This configuration is in force on {list(heard)}.</p>;
  }
  return (
    <section class="config" aria-label="Changes">
      {state.kind === 'overtaken' && (
        <Overtaken
          {...state}
          base={base}
          onKeep={() => {
            onBase(state.theirs);
            setState({ kind: 'idle' });
          }}
          onDiscard={() => {
            setState({ kind: 'idle' });
            onDiscard();
            void onApplied(null);
          }}
        />
      )}
      {state.kind === 'shown' && (
        <>
          <h2>What would change</h2>
          <Difference
            before={base}
            after={state.xml}
            label="Difference to the configuration in force"
          />
          <p class="muted">
            If the module is running, its application may restart, and clients then wait until it
            answers again.
          </p>
        </>
      )}
      {state.kind === 'refused' && <TogetherResult answer={state.answer} />}
      {state.kind === 'failed' && <Failure error={state.error} module={module} />}
      {mistakes > 0 && (
        <p class="mistake">
          {plural(mistakes, 'mistake has', 'mistakes have')} to be corrected before this can be
          applied.
        </p>
      )}
      {silent.length > 0 && (
        <label class="check">
          <input
            type="checkbox"
            checked={isForced}
            onChange={(event) => setForced(event.currentTarget.checked)}
          />
          <span>
            {list(silent)} {silent.length === 1 ? 'does' : 'do'} not answer. Apply it on the other
            servers all the same.
          </span>
        </label>
      )}
      {state.kind !== 'overtaken' && (
        <div class="orders">
          {state.kind === 'shown' ? (
            <button type="button" class="primary" autofocus onClick={() => void apply(state.xml)}>
              Apply on {list(nodes)}, or on none
            </button>
          ) : (
            <button
              type="button"
              class="primary"
              disabled={state.kind === 'busy' || mistakes > 0}
              onClick={() => void show()}
            >
              {state.kind === 'busy' ? 'One moment …' : 'Show the changes'}
            </button>
          )}
          {isChanged && (
            <button
              type="button"
              onClick={() => {
                setState({ kind: 'idle' });
                onDiscard();
              }}
            >
              Discard my changes
            </button>
          )}
        </div>
      )}
    </section>
  );
}

/** Somebody else has applied something since the draft was begun. */
function Overtaken({
  base,
  theirs,
  xml,
  onKeep,
  onDiscard,
}: {
  readonly base: string;
  readonly theirs: string;
  readonly xml: string;
  readonly onKeep: () => void;
  readonly onDiscard: () => void;
}) {
  return (
    <>
      <Notice tone="warn">
        <p>
          <b>Somebody else has changed this configuration since you began.</b> Nothing was
          overwritten, and your text is still here.
        </p>
      </Notice>
      <h2>What was changed in the meantime</h2>
      <Difference before={base} after={theirs} label="What was changed in the meantime" />
      <h2>What your text would change now</h2>
      <p class="muted">
        Removed lines may be the work of the other person. If you need them, add them to your text.
      </p>
      <Difference before={theirs} after={xml} label="What your text would change now" />
      <div class="orders">
        <button type="button" onClick={onKeep}>
          Continue with my text
        </button>
        <button type="button" onClick={onDiscard}>
          Discard mine, and take the other one
        </button>
      </div>
    </>
  );
}

function Failure({ error, module }: { readonly error: unknown; readonly module: string }) {
  const isOlder = error instanceof Refusal && error.status === 404 && error.code === 'HF-API-003';
  if (!isOlder) return <ErrorNotice error={error} />;
  return (
    <Notice tone="warn">
      <p>
        This server has an older version, which cannot apply it from here. Use{' '}
        <code>holdfast config {module} -H '*'</code>.
      </p>
    </Notice>
  );
}

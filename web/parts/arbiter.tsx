/** What decides whether a server of a mirror may take over: shows it, and lets administrators choose. */
import { useEffect, useId, useState } from 'preact/hooks';
import type { ArbiterAnswer, ArbiterKind } from '../../src/contract/answers/configuration.ts';
import { call } from '../lib/api.ts';
import { ErrorNotice, marked, Notice, upper } from './notice.tsx';
import '../styles/form.css';

const path = 'api/v1/cluster/arbiter';

export interface Arbiter {
  /** Null until it is known, and on servers of older versions. */
  readonly answer: ArbiterAnswer | null;
  readonly error: unknown;
  readonly isBusy: boolean;
  readonly picked: ArbiterKind | null;
  readonly values: Readonly<Record<string, string>>;
  readonly pick: (type: string) => void;
  readonly set: (name: string, value: string) => void;
  /** Puts the choice in force on all servers. Resolves with false if that fails. */
  readonly apply: () => Promise<boolean>;
  /** Goes back to the arbiter in force. */
  readonly reset: () => void;
}

/** The choice of somebody who has not chosen yet: what needs nothing but the two servers. */
const firstChoice = 'static';

export function useArbiter(isWanted: boolean, first: string): Arbiter {
  const [answer, setAnswer] = useState<ArbiterAnswer | null>(null);
  const [type, setType] = useState<string | null>(null);
  const [typed, setTyped] = useState<Readonly<Record<string, string>>>({});
  const [error, setError] = useState<unknown>(null);
  const [isBusy, setBusy] = useState(false);
  const load = (): Promise<void> =>
    call<ArbiterAnswer>(path).then(setAnswer, () => setAnswer(null));
  useEffect(() => {
    if (isWanted) void load();
  }, [isWanted]);
  const preset = answer?.type === 'operator' ? firstChoice : (answer?.type ?? '');
  const picked = answer?.kinds.find((kind) => kind.type === (type ?? preset)) ?? null;
  const known = answer !== null && picked?.type === answer.type ? answer.values : {};
  const values = Object.fromEntries(
    (picked?.fields ?? []).map((field) => {
      const proposed = field.suggestions.includes(first) ? first : (field.suggestions[0] ?? '');
      return [field.name, typed[field.name] ?? known[field.name] ?? proposed];
    }),
  );
  const apply = async (): Promise<boolean> => {
    if (picked === null) return true;
    setBusy(true);
    setError(null);
    try {
      const filled = Object.fromEntries(Object.entries(values).filter(([, value]) => value !== ''));
      await call(path, { method: 'PUT', json: { type: picked.type, values: filled } });
      setType(picked.type === 'operator' ? 'operator' : null);
      await load();
      return true;
    } catch (failure) {
      setError(failure);
      return false;
    } finally {
      setBusy(false);
    }
  };
  return {
    answer,
    error,
    isBusy,
    picked,
    values,
    pick: setType,
    set: (name, value) => setTyped({ ...typed, [name]: value }),
    apply,
    reset: () => {
      setType(null);
      setTyped({});
    },
  };
}

const titles: Readonly<Record<string, string>> = {
  witness: 'A witness on a third machine',
  static: 'One of the two servers, which you name',
  fence: 'Power switches',
  directory: 'A directory on a file server',
  etcd: 'etcd',
  operator: 'Nobody: you decide each time',
};

const labels: Readonly<Record<string, string>> = {
  node: 'Server that may take over',
  name: 'Name of the witness',
  addr: 'Address of the witness',
  port: 'Port of the witness',
  path: 'Directory',
};

/** The choice, without a button. */
export function ArbiterChoice({ answer, error, picked, values, pick, set }: Arbiter) {
  const id = useId();
  if (answer === null) return <p class="muted">Asking for the arbiter of the cluster …</p>;
  return (
    <fieldset class="arbiter">
      <legend>What decides that a server may take over?</legend>
      {answer.kinds.map(({ type, effect, needs, fields }) => (
        <div key={type}>
          <label class="check">
            <input
              type="radio"
              name="arbiter"
              value={type}
              checked={type === picked?.type}
              onChange={() => pick(type)}
            />
            <span>
              <b>{titles[type] ?? type}</b> {effect}
            </span>
          </label>
          {type === picked?.type && (
            <div class="arbiter-more">
              <p class="muted">Needed: {marked(needs)}</p>
              {fields.map(({ name, text, preset, required, suggestions }) => (
                <div class="macro" key={name}>
                  <label for={`${id}-${name}`}>
                    {labels[name] ?? upper(name).slice(0, -1)}{' '}
                    {!required && <span class="muted">(optional)</span>}
                  </label>
                  {suggestions.length > 0 ? (
                    <select
                      id={`${id}-${name}`}
                      value={values[name] ?? ''}
                      onChange={(event) => set(name, event.currentTarget.value)}
                    >
                      {suggestions.map((one) => (
                        <option key={one}>{one}</option>
                      ))}
                    </select>
                  ) : (
                    <input
                      id={`${id}-${name}`}
                      autocomplete="off"
                      spellcheck={false}
                      placeholder={preset ?? ''}
                      value={values[name] ?? ''}
                      onInput={(event) => set(name, event.currentTarget.value)}
                    />
                  )}
                  {name !== 'node' && text !== '' && <p class="muted">{marked(upper(text))}</p>}
                </div>
              ))}
            </div>
          )}
        </div>
      ))}
      {error !== null && <ErrorNotice error={error} />}
    </fieldset>
  );
}

/** The section of the page of the cluster. */
export function ArbiterSection() {
  const arbiter = useArbiter(true, '');
  const [isOpen, setOpen] = useState(false);
  const { answer, isBusy, apply, reset } = arbiter;
  if (answer === null) return null;
  const current = answer.kinds.find(({ type }) => type === answer.type);
  const save = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (await apply()) setOpen(false);
  };
  return (
    <section aria-labelledby="arbiter">
      <h2 id="arbiter">Arbiter</h2>
      <Notice tone={answer.type === 'operator' ? 'warn' : 'good'}>
        <p>
          <b>{titles[answer.type] ?? answer.type}.</b> {current?.effect}
        </p>
      </Notice>
      {isOpen ? (
        <form class="macros" onSubmit={(event) => void save(event)}>
          <ArbiterChoice {...arbiter} />
          <div class="orders">
            <button type="submit" class="primary" disabled={isBusy}>
              {isBusy ? 'One moment …' : 'Apply on all servers'}
            </button>
            <button
              type="button"
              onClick={() => {
                reset();
                setOpen(false);
              }}
            >
              Cancel
            </button>
          </div>
        </form>
      ) : (
        <button type="button" onClick={() => setOpen(true)}>
          Choose another arbiter
        </button>
      )}
    </section>
  );
}

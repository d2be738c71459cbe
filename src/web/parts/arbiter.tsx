/** What decides whether a server of a mirror may take over: shows it, and lets administrators choose. */
import { useEffect, useId, useState } from 'preact/hooks';
import type { ArbiterAnswer, ArbiterKind } from '../../contract/answers/configuration.ts';
import { call, Refusal } from '../lib/api.ts';
import { useDraft } from '../lib/drafts.ts';
import { ErrorNotice, marked, Notice, upper } from './notice.tsx';
import { useWitnessTrial, WitnessJoin, WitnessResults, type WitnessTrial } from './witness.tsx';
import '../styles/form.css';

const path = 'api/v1/cluster/arbiter';

export interface Arbiter {
  /** Null until it is known. */
  readonly answer: ArbiterAnswer | null;
  readonly error: unknown;
  readonly isBusy: boolean;
  readonly picked: ArbiterKind | null;
  readonly values: Readonly<Record<string, string>>;
  readonly pick: (type: string) => void;
  readonly set: (name: string, value: string) => void;
  readonly accessKey: AccessKey;
  readonly setAccessKey: (key: AccessKey) => void;
  /** True if the choice differs from the arbiter in force. */
  readonly isChanged: boolean;
  readonly trial: WitnessTrial;
  readonly load: () => Promise<void>;
  readonly test: () => Promise<boolean>;
  /** Puts the choice in force on all servers. Resolves with false if that, or the test of a witness, fails. */
  readonly apply: () => Promise<boolean>;
  /** Goes back to the arbiter in force. */
  readonly reset: () => void;
}

/** The credentials of a bucket. They are no part of the draft, which the browser stores. */
type AccessKey = Readonly<Record<'id' | 'secret', string>>;

const noKey: AccessKey = { id: '', secret: '' };

/** What is offered to somebody who has not chosen yet. It survives the failure of either server. */
const firstChoice = 'witness';

interface Draft {
  readonly type: string;
  /** By type and attribute, as in `witness addr`. */
  readonly typed: Readonly<Record<string, string>>;
}

export function useArbiter(isWanted: boolean, first: string): Arbiter {
  const [answer, setAnswer] = useState<ArbiterAnswer | null>(null);
  const [draft, setDraft] = useDraft<Draft>('arbiter', { storable: (all) => all });
  const [error, setError] = useState<unknown>(null);
  const [isBusy, setBusy] = useState(false);
  const [accessKey, setAccessKey] = useState(noKey);
  const load = (): Promise<void> => {
    setError(null);
    return call<ArbiterAnswer>(path).then(setAnswer, setError);
  };
  useEffect(() => {
    if (isWanted) void load();
  }, [isWanted]);
  const preset = answer?.type === 'operator' ? firstChoice : (answer?.type ?? '');
  const { type, typed }: Draft = draft ?? { type: preset, typed: {} };
  const picked = answer?.kinds.find((kind) => kind.type === type) ?? null;
  const fields = picked?.fields ?? [];
  const known: Draft['typed'] = type === answer?.type ? answer.values : { name: 'w1' };
  const values = Object.fromEntries(
    fields.map(({ name, suggestions }) => {
      const proposed = suggestions.includes(first) ? first : (suggestions[0] ?? '');
      return [name, typed[`${type} ${name}`] ?? known[name] ?? proposed];
    }),
  );
  const trial = useWitnessTrial(values);
  const attempt = async (work: () => Promise<boolean>): Promise<boolean> => {
    setBusy(true);
    setError(null);
    try {
      const empty = fields.find(({ name, required }) => required && values[name]?.trim() === '');
      if (empty !== undefined)
        throw new Refusal(400, { message: `Fill in "${labelOf(empty.name)}".` });
      return await work();
    } catch (failure) {
      setError(failure);
      return false;
    } finally {
      setBusy(false);
    }
  };
  const apply = async (): Promise<boolean> => {
    if (type === 'witness' && !trial.isForced && !(await trial.test())) return false;
    const credentials = type === 'bucket' ? `${accessKey.id} ${accessKey.secret}`.trim() : '';
    await call(path, {
      method: 'PUT',
      json: { type, values, ...(credentials && { credentials }) },
    });
    setAccessKey(noKey);
    await load();
    setDraft(type === 'operator' ? { type, typed: {} } : undefined);
    return true;
  };
  return {
    answer,
    error,
    isBusy,
    picked,
    values,
    accessKey,
    setAccessKey,
    isChanged:
      type !== answer?.type || fields.some(({ name }) => values[name] !== (known[name] ?? '')),
    trial,
    load,
    pick: (next) => {
      setError(null);
      setDraft({ type: next, typed });
    },
    set: (name, value) => setDraft({ type, typed: { ...typed, [`${type} ${name}`]: value } }),
    test: () => attempt(trial.test),
    apply: () => attempt(apply),
    reset: () => {
      setDraft(undefined);
      setAccessKey(noKey);
    },
  };
}

const titles: Readonly<Record<string, string>> = {
  witness: 'A witness on a third machine',
  bucket: 'A bucket in an object store',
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
  url: 'URL of the bucket',
  secret: 'Name of the stored key',
  ca: 'Certificate authority',
};

const labelOf = (name: string): string => labels[name] ?? upper(name).slice(0, -1);

/** The choice, without a button. */
export function ArbiterChoice(arbiter: Arbiter) {
  const { answer, error, isBusy, picked, values, pick, set, trial, load, test } = arbiter;
  const id = useId();
  if (answer === null && error !== null) {
    return (
      <>
        <ErrorNotice error={error} />
        <button type="button" onClick={() => void load()}>
          Try again
        </button>
      </>
    );
  }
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
              {type === 'witness' && <WitnessJoin name={values['name']?.trim() ?? ''} />}
              {fields.map(({ name, text, preset, required, suggestions }) => (
                <div class="macro" key={name}>
                  <label for={`${id}-${name}`}>
                    {labelOf(name)} {!required && <span class="muted">(optional)</span>}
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
              {type === 'bucket' && <AccessKeyFields {...arbiter} />}
              {type === 'witness' && (
                <div>
                  <button type="button" disabled={isBusy} onClick={() => void test()}>
                    {isBusy ? 'Testing …' : 'Test the witness'}
                  </button>
                  <WitnessResults {...trial} />
                </div>
              )}
              {error !== null && <ErrorNotice error={error} />}
            </div>
          )}
        </div>
      ))}
    </fieldset>
  );
}

function AccessKeyFields({ answer, accessKey, setAccessKey }: Arbiter) {
  const id = useId();
  const field = (part: keyof AccessKey, label: string) => (
    <div class="macro">
      <label for={`${id}-${part}`}>{label}</label>
      <input
        id={`${id}-${part}`}
        {...(part === 'secret' ? { type: 'password' } : { type: 'text' })}
        autocomplete={part === 'secret' ? 'new-password' : 'off'}
        spellcheck={false}
        placeholder={answer?.type === 'bucket' ? 'unchanged' : ''}
        value={accessKey[part]}
        onInput={(event) => setAccessKey({ ...accessKey, [part]: event.currentTarget.value })}
      />
    </div>
  );
  return (
    <>
      {field('id', 'Access key ID')}
      {field('secret', 'Secret key')}
    </>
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

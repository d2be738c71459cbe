/**
 * The first start of a new module, followed until it is green. The page reads everything from the servers, so that
 * somebody can leave it and come back at any time.
 */
import { useEffect, useRef, useState } from 'preact/hooks';
import type {
  ArbiterAnswer,
  FormField,
  ModuleConfiguration,
  NextStep,
  Template,
} from '../../../contract/answers/configuration.ts';
import type { ModuleSummary } from '../../../contract/answers/overview.ts';
import type { AlertList } from '../../../contract/alert-delivery.ts';
import { isPrimary } from '../../../contract/primary.ts';
import { usePolled } from '../../lib/delivery.ts';
import { call, ofModule } from '../../lib/api.ts';
import { answeredBy, cell, names, server } from '../../lib/live.ts';
import { post } from '../../lib/operations.ts';
import { link } from '../../lib/route.ts';
import { ErrorNotice, Notice, upper } from '../../parts/notice.tsx';
import { Mark } from '../../parts/state.tsx';
import { Untold } from '../../parts/untold.tsx';
import { meaning, stateOf } from '../../words.ts';
import { Clients } from './clients.tsx';

interface Side {
  readonly node: string;
  readonly module: ModuleSummary;
}

const isReady = ({ module: { readiness } }: Side): boolean => readiness === 'Ready';

export function Begin({
  name,
  template,
}: {
  readonly name: string;
  readonly template: Template | null;
}) {
  const sides = names.value.flatMap((node): Side[] => {
    const module = cell(name, node).value;
    return module === null || server(node)?.error !== null ? [] : [{ node, module }];
  });
  const [first] = sides;
  const fields = useForm(first?.node ?? '', name);
  // Every change of a state may lead to another step.
  const states = sides.map(({ node, module: { state, readiness, why } }) => [
    node,
    state,
    readiness,
    why,
  ]);
  const next = useNext(name, JSON.stringify(states));
  if (first === undefined) {
    return (
      <>
        <h1 tabIndex={-1}>Start {name}</h1>
        <p class="muted loading">Waiting until the servers show {name} …</p>
        <p>
          <a href={link('new')}>Add a module</a> or <a href="#/">go to the overview</a>
        </p>
      </>
    );
  }
  const isMirror = first.module.mode === 'mirror';
  const isManual = sides.some(
    ({ module }) => module.mirror !== null && module.mirror.failover === null,
  );
  // Until somebody has started the module, or chosen where it begins, waiting is no failure.
  const isAsked = next.answer?.step === 'start' || next.answer?.step === 'choose';
  const isGreen =
    sides.every(isReady) &&
    (!isMirror || (sides.length > 1 && sides.some(({ module }) => isPrimary(module))));
  return (
    <>
      <h1 tabIndex={-1}>{isGreen ? `${name} is running` : `Start ${name}`}</h1>
      <ul class="progress" aria-live="polite" aria-label="Servers">
        {sides.map((side) => (
          <Progress key={side.node} {...side} isAsked={isAsked} />
        ))}
      </ul>
      {isGreen ? (
        <>
          <Clients
            template={template?.name ?? ''}
            fields={fields}
            primary={sides.find(({ module }) => isPrimary(module))?.node ?? first.node}
            isManual={isManual}
          />
          {isManual && <NoArbiter />}
          {isMirror && !isManual && <OneSided name={name} />}
          <NoChannel />
        </>
      ) : (
        <Step name={name} nodes={sides.map(({ node }) => node)} {...next} />
      )}
      <p>
        <a class={isGreen ? 'button primary' : 'button'} href={link('modules', name)}>
          Open {name}
        </a>
      </p>
    </>
  );
}

/** Returns the settings of the module, or none until they are known. */
function useForm(node: string, name: string): readonly FormField[] {
  const [fields, setFields] = useState<readonly FormField[]>([]);
  useEffect(() => {
    if (node === '') return;
    call<ModuleConfiguration>(ofModule(node, name, '/config')).then(
      ({ form }) => setFields(form),
      // An older server does not tell its settings. The page then does without.
      () => setFields([]),
    );
  }, [node, name]);
  return fields;
}

interface Next {
  readonly answer: NextStep | null;
  readonly error: unknown;
  /** Resolves when the newest answer is known. */
  readonly ask: () => Promise<void>;
}

/** Asks what the module needs next whenever `states` changes. */
function useNext(name: string, states: string): Next {
  const [next, setNext] = useState<Omit<Next, 'ask'>>({ answer: null, error: null });
  const round = useRef(0);
  const ask = async (): Promise<void> => {
    const own = (round.current += 1);
    const path = `api/v1/cluster/modules/${encodeURIComponent(name)}/next`;
    const found = await call<NextStep>(path).then(
      (answer) => ({ answer, error: null }),
      (error: unknown) => ({ answer: null, error }),
    );
    if (own === round.current) setNext(found);
  };
  useEffect(() => void ask(), [name, states]);
  return { ...next, ask };
}

function Progress({ node, module, isAsked }: Side & { readonly isAsked: boolean }) {
  const { readiness, state, why } = module;
  const isIdle = (state === 'STOP' || (state === 'WAIT' && isAsked)) && readiness !== 'Transient';
  return (
    <li>
      <Mark tone={isIdle ? 'idle' : stateOf(module)[0]} />
      <div>
        <b>{node}</b> {meaning(module)}
        {!isIdle && why.map((reason) => <p key={reason}>{upper(reason)}</p>)}
      </div>
    </li>
  );
}

function Step({
  name,
  nodes,
  answer,
  error,
  ask,
}: Next & { readonly name: string; readonly nodes: readonly string[] }) {
  const [picked, setPicked] = useState<string | null>(null);
  const [isBusy, setBusy] = useState(false);
  if (error !== null) return <ErrorNotice error={error} />;
  if (answer === null) return <p class="muted">Asking the servers …</p>;
  const { step, text, choices } = answer;
  if (step === 'configure') {
    return (
      <Notice tone="warn">
        <p>
          {text} <a href={link('modules', name, 'config')}>Correct the configuration</a>
        </p>
      </Notice>
    );
  }
  // Nothing is preselected, because the wrong server could replace the right data.
  const chosen = step === 'choose' ? choices.find(({ node }) => node === picked) : choices[0];
  if (choices.length === 0 || isBusy) {
    return (
      <p class="muted" role="status">
        The servers are at work, and this page shows how far they are. You can leave it at any time.
        If it takes long, look at <a href={link('modules', name, 'log')}>the log of {name}</a>.
      </p>
    );
  }
  const give = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (chosen === undefined) return;
    setBusy(true);
    const path = `/cluster/modules/${encodeURIComponent(name)}/deploy`;
    await post(`${name}: start`, answeredBy.value ?? '', path, {
      servers: nodes.map((node) => ({ node, archive: 'installed' })),
      ...(step === 'choose' && { primary: chosen.node }),
    });
    // Otherwise, the step that has just been done would be offered again for a moment.
    await ask();
    setBusy(false);
  };
  return (
    <form class="steps" onSubmit={(event) => void give(event)}>
      {step === 'choose' ? (
        <fieldset>
          <legend>{text}</legend>
          {choices.map((one) => (
            <label class="check" key={one.node}>
              <input
                type="radio"
                name="first"
                value={one.node}
                required
                checked={one === chosen}
                onChange={() => setPicked(one.node)}
              />
              <span>{one.text}</span>
            </label>
          ))}
        </fieldset>
      ) : (
        <p>{text}</p>
      )}
      <button type="submit" class="primary">
        {step !== 'choose' ? 'Start' : chosen === undefined ? 'Begin' : `Begin on ${chosen.node}`}
      </button>
    </form>
  );
}

export function NoChannel() {
  return (
    <Untold lists={usePolled<AlertList>('/alerts').answers}>
      <a href={link('alerts')}>Set up alerts</a>
    </Untold>
  );
}

function NoArbiter() {
  return (
    <Notice tone="warn">
      <p>
        If the primary server fails, somebody has to make the other one the primary by hand. For
        automatic takeovers, <a href={link('cluster')}>add an arbiter to the cluster</a>.
      </p>
    </Notice>
  );
}

/** Says what an arbiter on one of the two servers does not cover, while that is easy to change. */
function OneSided({ name }: { readonly name: string }) {
  const [node, setNode] = useState('');
  useEffect(() => {
    call<ArbiterAnswer>('api/v1/cluster/arbiter').then(
      ({ type, values }) => setNode(type === 'static' ? (values['node'] ?? '') : ''),
      // An older server cannot tell.
      () => setNode(''),
    );
  }, []);
  if (node === '') return null;
  return (
    <Notice tone="warn">
      <p>
        If {node} fails, {name} is away until {node} is back. To survive the failure of either
        server, <a href={link('cluster')}>choose another arbiter</a>, such as a witness on a small
        third machine, or a bucket in an object store.
      </p>
    </Notice>
  );
}

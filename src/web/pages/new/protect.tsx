/** Protects a running service: chooses it, asks for its address, and shows the plan before anything changes. */
import { Fragment } from 'preact';
import { useState } from 'preact/hooks';
import type { RunningService } from '../../../contract/agent.ts';
import type { Operation } from '../../../contract/answers/operation.ts';
import { ofServer, type ProtectOrder, type ProtectPlan } from '../../../contract/protect.ts';
import { useAction } from '../../lib/action.ts';
import { call, on, Refusal } from '../../lib/api.ts';
import { useDraft } from '../../lib/drafts.ts';
import { cell, names } from '../../lib/live.ts';
import { go, link } from '../../lib/route.ts';
import { ErrorNotice, Notice } from '../../parts/notice.tsx';
import { ArrivalFields } from './arrival.tsx';
import { Field, type FieldText } from './field.tsx';
import { Guests, guestIn, titleOf } from './guests.tsx';
import { Plan } from './protect-plan.tsx';
import { Protecting } from './protect-progress.tsx';
import { OnServer, Services, shortName } from './services.tsx';

/** Each step adds to the address: first the server and the unit, then the module and the operation. */
export function Protect({ parts }: { readonly parts: readonly string[] }) {
  const [node = '', unit = '', module = '', id = ''] = parts;
  if (id !== '') return <Protecting key={id} {...{ node, unit, module, id }} />;
  if (unit !== '') return <Order key={`${node} ${unit}`} node={node} unit={unit} />;
  return (
    <>
      <p class="back">
        <a href={link('new')}>Add a module</a>
      </p>
      <h1 tabIndex={-1}>Protect a service</h1>
      <p class="muted">
        Choose it on the server that has its data. You see the plan before anything changes.
      </p>
      <OnServer>
        {(at) => (
          <Fragment key={at}>
            <Services node={at} action={(service) => choice(at, service)} />
            <Guests node={at} />
          </Fragment>
        )}
      </OnServer>
    </>
  );
}

function choice(node: string, { unit, module }: RunningService) {
  if (module !== null && cell(module, node).value?.mode !== 'light') {
    return (
      <span>
        Belongs to <a href={link('modules', module)}>{module}</a>
      </span>
    );
  }
  if (unit === null) return null;
  if (ofServer.test(unit)) return <span class="muted">Part of the server</span>;
  const name = shortName(unit);
  return (
    <a class="button" aria-label={`Choose ${name}`} href={link('new', 'protect', node, name)}>
      Choose
    </a>
  );
}

const blank = {
  vips: '',
  mode: '',
  units: '',
  dirs: '',
  ignore: '',
  port: '',
  health: '',
  check: '',
  module: '',
  timing: '',
  install: '',
};
type Setting = keyof typeof blank;
type Draft = Readonly<typeof blank> & {
  readonly arrival?: string;
  readonly others?: readonly string[];
};

const fields: Readonly<Record<Setting, FieldText>> = {
  vips: {
    label: 'Virtual IP',
    option: '--vip',
    help: 'The address that clients will use.',
  },
  mode: {
    label: 'Where it runs',
    option: '--farm',
    help: 'An application that Holdfast does not know runs on one of two servers.',
    choices: {
      '': 'Whatever suits the application',
      mirror: 'On one of two servers, with a copy of its data',
      farm: 'On all chosen servers, without shared data',
    },
  },
  units: { label: 'Further services', help: 'They start after this one, and move with it.' },
  dirs: {
    label: 'Further directories',
    option: '--dir',
    help: 'Data that the plan lacks. Separate several with commas.',
  },
  ignore: {
    label: 'Paths to leave out',
    option: '--ignore',
    help: 'Each server keeps its own. Separate several with commas.',
  },
  port: { label: 'Port', option: '--port', help: 'It shows whether the application is ready.' },
  health: {
    label: 'Health page',
    option: '--health',
    help: 'A path or URL that answers only while the application works.',
  },
  check: {
    label: 'Health command',
    option: '--check',
    help: 'Instead of a page: a shell command that succeeds only while the application works.',
  },
  module: { label: 'Name of the module', option: '-m', help: 'By default, that of the service.' },
  timing: {
    label: 'Timing',
    option: '--timing',
    help: 'How quickly a silent server of a mirror counts as failed.',
    choices: { '': 'Default', fast: 'Fast', vm: 'For virtual machines', wan: 'For distant sites' },
  },
  install: {
    label: 'Missing packages',
    option: '--install',
    help: 'The other servers need the packages and locales that the application uses.',
    choices: { '': 'Only name them', yes: 'Install them' },
  },
};
const advanced = [
  'units',
  'dirs',
  'ignore',
  'port',
  'health',
  'check',
  'module',
  'timing',
  'install',
] as const;

/** A virtual machine has its own addresses, and all its files move. */
const guestFields: Partial<Record<Setting, FieldText>> = {
  health: {
    ...fields.health,
    help: "Without a guest agent: a URL with the guest's address that answers while it works.",
  },
  check: {
    ...fields.check,
    help: 'Instead of a page: a command for the host, such as a ping to the guest.',
  },
  module: { ...fields.module, help: 'By default, that of the guest.' },
  timing: fields.timing,
};

/** Throws a Refusal for what the API would reject only in technical terms. */
function orderOf(unit: string, servers: readonly string[], draft: Draft): ProtectOrder {
  const items = (text: string) => text.split(',').flatMap((item) => item.trim() || []);
  const port = draft.port.trim();
  const vm = guestIn(unit);
  if (vm === undefined && items(draft.vips).length === 0)
    throw new Refusal(400, { message: 'Fill in "Virtual IP".' });
  if (!/^([1-9]\d*)?$/.test(port) || Number(port) > 65_535) {
    throw new Refusal(400, { message: 'The port must be a number from 1 to 65535.' });
  }
  return {
    units: vm === undefined ? [unit, ...items(draft.units)] : [],
    vm,
    vips: items(draft.vips),
    arrival: draft.arrival || undefined,
    dirs: items(draft.dirs),
    ignore: items(draft.ignore),
    farm: draft.mode === '' ? undefined : draft.mode === 'farm',
    servers,
    port: port === '' ? undefined : Number(port),
    health: draft.health.trim() || undefined,
    check: draft.check.trim() || undefined,
    module: draft.module.trim() || undefined,
    timing: (draft.timing || undefined) as ProtectOrder['timing'],
    install: draft.install !== '' || undefined,
  };
}

function Order({ node, unit }: { readonly node: string; readonly unit: string }) {
  const [stored, setDraft] = useDraft<Draft>(`protect ${node} ${unit}`, { storable: (all) => all });
  const draft: Draft = { ...blank, ...stored };
  const candidates = names.value.filter((name) => name !== node);
  const others = draft.others?.filter((one) => candidates.includes(one)) ?? candidates.slice(0, 1);
  const settings = JSON.stringify({ ...draft, others });
  const [planned, setPlanned] = useState<{ settings: string; plan: ProtectPlan } | null>(null);
  // Nobody must confirm a plan that was made for other settings.
  const plan = planned?.settings === settings ? planned.plan : null;
  const [planning, ordering] = [useAction(), useAction()];
  const order = () => orderOf(unit, [node, ...others], draft);
  const submit = (event: Event): void => {
    event.preventDefault();
    planning.run(async () => {
      setPlanned(null);
      const path = on(node, '/protect/plan');
      setPlanned({ settings, plan: await call(path, { method: 'POST', json: order() }) });
    });
  };
  const confirm = async ({ module }: ProtectPlan): Promise<void> => {
    const headers = { prefer: 'respond-async' };
    const { id } = await call<Operation>(on(node, '/protect'), {
      method: 'POST',
      headers,
      json: order(),
    });
    go(link('new', 'protect', node, unit, module, id));
  };
  const isGuest = guestIn(unit) !== undefined;
  const field = (name: Setting) => (
    <Field
      key={name}
      {...((isGuest && guestFields[name]) || fields[name])}
      value={draft[name]}
      onValue={(value) => setDraft({ ...draft, [name]: value })}
    />
  );
  return (
    <>
      <p class="back">
        <a href={link('new', 'protect')}>Protect a service</a>
      </p>
      <h1 tabIndex={-1}>
        Protect {titleOf(unit)} on {node}
      </h1>
      <form class="steps" onSubmit={submit}>
        <section class="macros">
          <h2>Settings</h2>
          {!isGuest && (
            <>
              {field('vips')}
              <ArrivalFields
                value={draft.arrival ?? ''}
                onValue={(arrival) => setDraft({ ...draft, arrival })}
              />
              {field('mode')}
            </>
          )}
          <Others
            all={candidates}
            chosen={others}
            onChosen={(next) => setDraft({ ...draft, others: next })}
          />
          <details>
            <summary>More settings</summary>
            <div class="fields">
              {advanced.filter((name) => !isGuest || name in guestFields).map(field)}
            </div>
          </details>
          {planning.error !== null && <Failure node={node} error={planning.error} />}
          <button type="submit" class={plan === null ? 'primary' : ''} disabled={planning.isBusy}>
            {planning.isBusy ? 'Examining the servers …' : 'Show the plan'}
          </button>
        </section>
        {plan !== null && (
          <Plan plan={plan}>
            {ordering.error !== null && <ErrorNotice error={ordering.error} />}
            <button
              type="button"
              class="primary"
              disabled={ordering.isBusy}
              onClick={() => ordering.run(() => confirm(plan))}
            >
              Protect {titleOf(unit)}
            </button>
          </Plan>
        )}
      </form>
    </>
  );
}

function Others({
  all,
  chosen,
  onChosen,
}: {
  readonly all: readonly string[];
  readonly chosen: readonly string[];
  readonly onChosen: (nodes: readonly string[]) => void;
}) {
  if (names.value.length === 1) {
    return (
      <Notice tone="warn">
        <p>
          This needs two servers. <a href={link('cluster')}>Add a server</a> first. What you have
          typed stays here.
        </p>
      </Notice>
    );
  }
  return (
    <fieldset>
      <legend>Together with</legend>
      {all.map((node) => (
        <label class="check" key={node}>
          <input
            type="checkbox"
            checked={chosen.includes(node)}
            onChange={() => onChosen(all.filter((one) => chosen.includes(one) !== (one === node)))}
          />
          <span>{node}</span>
        </label>
      ))}
    </fieldset>
  );
}

function Failure({ node, error }: { readonly node: string; readonly error: unknown }) {
  if (!(error instanceof Refusal && error.code === 'HF-API-003'))
    return <ErrorNotice error={error} />;
  return (
    <Notice tone="warn">
      <p>{node} has an older version, which cannot protect a running service. Update it first.</p>
    </Notice>
  );
}

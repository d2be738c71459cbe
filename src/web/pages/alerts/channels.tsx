/** The channels through which people are told, their settings, and tests of their delivery. */
import { useState } from 'preact/hooks';
import type {
  AlertList,
  ChannelSetting,
  ChannelSettings,
  ChannelStatus,
  ChannelTest,
} from '../../../contract/alert-delivery.ts';
import { useAction } from '../../lib/action.ts';
import { call, on, sentenceOf } from '../../lib/api.ts';
import { routesTo } from '../../../contract/untold.ts';
import type { Lists } from '../../lib/delivery.ts';
import { answering } from '../../lib/live.ts';
import { may } from '../../lib/session.ts';
import { freeName, plural } from '../../lib/text.ts';
import { marked, Notice } from '../../parts/notice.tsx';
import { type Change, FormDialog, Input } from './form.tsx';
import { kinds, severities } from './kinds.ts';

interface Props {
  readonly own: AlertList;
  readonly lists: Lists;
  /** Only administrators may see these. */
  readonly settings: ChannelSettings | null;
  readonly change: Change;
  readonly onTested: () => void;
}

const pathOf = (name: string): string => `channels/${encodeURIComponent(name)}`;

export function Channels(props: Props) {
  const { own, settings } = props;
  const [isAdding, setAdding] = useState(false);
  return (
    <section aria-labelledby="channels">
      <div class="section-head">
        <h2 id="channels">Channels</h2>
        {settings !== null && (
          <button
            type="button"
            class={own.channels.length === 0 ? 'primary' : ''}
            onClick={() => setAdding(true)}
          >
            Add a channel
          </button>
        )}
      </div>
      {own.channels.length === 0 ? (
        <p class="muted">
          A channel sends alerts by mail, to a chat or to your monitoring.
          {!may('admin') && ' An administrator can add one here.'}
        </p>
      ) : (
        <ul class="list">
          {own.channels.map((channel) => (
            <Channel key={channel.name} {...props} channel={channel} />
          ))}
        </ul>
      )}
      {isAdding && <ChannelForm {...props} former={null} onClose={() => setAdding(false)} />}
    </section>
  );
}

type Tested = ChannelTest & { readonly node: string };

/** Each server sends its own test, because a firewall may block only the standby. */
async function testFrom(node: string, channel: string): Promise<readonly Tested[]> {
  const results = await call<readonly ChannelTest[]>(on(node, '/alerts/channels/test'), {
    method: 'POST',
    json: { channel },
  }).catch((error: unknown) => [{ channel, ok: false, answer: sentenceOf(error) }]);
  return results.map((result) => ({ ...result, node }));
}

function coverage(own: AlertList, name: string): string {
  const parts = routesTo(own, name).map(
    ({ severity, module }) => severities[severity] + (module === null ? '' : ` of ${module}`),
  );
  return parts.join(' · ') || 'No route leads to it';
}

function Channel({
  channel: { name, kind },
  ...props
}: Props & { readonly channel: ChannelStatus }) {
  const { own, lists, settings, change, onTested } = props;
  const [dialog, setDialog] = useState<'edit' | 'remove' | null>(null);
  const [tests, setTests] = useState<readonly Tested[]>([]);
  const { isBusy, run } = useAction();
  const setting = settings?.channels.find((one) => one.name === name);
  const { to, host, path, format } = setting?.values ?? {};
  const test = async (): Promise<void> => {
    setTests([]);
    setTests((await Promise.all(answering().map((node) => testFrom(node, name)))).flat());
    onTested();
  };
  const close = (): void => {
    setDialog(null);
    // They say nothing about other settings.
    setTests([]);
  };
  return (
    <li>
      <div class="grow">
        <b>{name}</b>
        <p class="muted">
          {[kinds[kind].title, to ?? host ?? path ?? format ?? [], coverage(own, name)]
            .flat()
            .join(' · ')}
        </p>
        {[...lists].map(([node, { channels }]) => {
          const { error = null, waiting = 0 } = channels.find((one) => one.name === name) ?? {};
          if (error === null || tests.some((one) => one.node === node && !one.ok)) return null;
          return (
            <p class="mistake" key={node}>
              {node} cannot deliver{waiting > 0 && ` ${plural(waiting, 'message')}`}:{' '}
              {marked(error)}
            </p>
          );
        })}
      </div>
      {may('control') && (
        <button type="button" disabled={isBusy} onClick={() => run(test)}>
          {isBusy ? 'Sending …' : 'Send a test'}
        </button>
      )}
      {setting !== undefined && (
        <>
          <button type="button" aria-label={`Edit ${name}`} onClick={() => setDialog('edit')}>
            Edit
          </button>
          <button type="button" aria-label={`Remove ${name}`} onClick={() => setDialog('remove')}>
            Remove
          </button>
        </>
      )}
      {tests.length > 0 && (
        <div class="below">
          {tests.map(({ node, ok, answer }) => (
            <Notice key={node} tone={ok ? 'good' : 'bad'}>
              <p>
                <b>
                  The test from {node} was {ok ? 'delivered' : 'not delivered'}:
                </b>{' '}
                {marked(answer)}
              </p>
            </Notice>
          ))}
        </div>
      )}
      {dialog === 'edit' && setting !== undefined && (
        <ChannelForm {...props} former={setting} onClose={close} />
      )}
      {dialog === 'remove' && (
        <FormDialog
          title={`Remove the channel ${name}?`}
          button="Remove"
          isDanger
          onSubmit={() => change('DELETE', pathOf(name))}
          onClose={close}
        >
          <p class="consequence">
            Messages that it has not delivered yet are dropped.
            {own.channels.length === 1 &&
              ' It is the last channel, so nobody will be told of a failure.'}
          </p>
        </FormDialog>
      )}
    </li>
  );
}

const titles = Object.fromEntries(Object.entries(kinds).map(([kind, { title }]) => [kind, title]));

function ChannelForm({
  own,
  change,
  former,
  onClose,
}: Props & { readonly former: ChannelSetting | null; readonly onClose: () => void }) {
  const [kind, setKind] = useState(former?.kind ?? 'mail');
  const [typedName, setName] = useState(former?.name ?? null);
  const [values, setValues] = useState(former?.values ?? {});
  const [severity, setSeverity] = useState('');
  const [secret, setSecret] = useState('');
  const name =
    typedName ??
    freeName(
      kind,
      own.channels.map((one) => one.name),
    );
  const fields = Object.entries(kinds[kind].fields).filter(
    ([, field]) => field.applies?.(values) ?? true,
  );
  const secretField = kinds[kind].secret?.(values) ?? null;
  const isStored = own.secrets.includes(former?.secret ?? '');
  const save = (): Promise<void> => {
    const kept = [...fields.map(([key]) => key), ...(secretField === null ? [] : ['secret'])];
    return change('PUT', pathOf(name.trim()), {
      kind,
      values: Object.fromEntries(kept.map((key) => [key, values[key] ?? ''])),
      severity: severity || null,
      secret: secretField === null ? null : secret || null,
      isNew: former === null,
    });
  };
  const pick = (next: string): void => {
    setKind(next as typeof kind);
    setValues({});
    setSecret('');
  };
  return (
    <FormDialog
      title={former === null ? 'Add a channel' : `Edit the channel ${name}`}
      button="Save on all servers"
      wide
      onSubmit={save}
      onClose={onClose}
    >
      {former === null && (
        <>
          <Input label="Kind" choices={titles} value={kind} onValue={pick} />
          <Input label="Name" isRequired value={name} onValue={setName} />
        </>
      )}
      {fields.map(([key, field]) => (
        <Input
          key={key}
          {...field}
          value={values[key] ?? ''}
          onValue={(value) => setValues((now) => ({ ...now, [key]: value }))}
        />
      ))}
      {secretField !== null && (
        <Input
          {...secretField}
          isSecret
          isRequired={!isStored}
          help={
            isStored
              ? 'Leave it empty to keep the stored one.'
              : 'It is stored as a secret, and never shown again.'
          }
          value={secret}
          onValue={setSecret}
        />
      )}
      <Input
        label="What it gets"
        choices={
          former === null ? severities : { '': `As before: ${coverage(own, name)}`, ...severities }
        }
        value={severity}
        onValue={setSeverity}
      />
    </FormDialog>
  );
}

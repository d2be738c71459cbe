/** The secrets of the channels. They can be replaced and removed, but no route returns their values. */
import { useState } from 'preact/hooks';
import type { ChannelSettings } from '../../../contract/alert-delivery.ts';
import { list } from '../../lib/text.ts';
import { type Change, FormDialog, Input } from './form.tsx';

interface Props {
  readonly stored: readonly string[];
  readonly settings: ChannelSettings;
  readonly change: Change;
}

export function Secrets({ stored, settings: { channels, beatSecret }, change }: Props) {
  const users = [
    ...channels.map(({ name, secret }) => ({ user: `the channel ${name}`, secret })),
    { user: 'the calls to the outside watcher', secret: beatSecret },
  ];
  const all = new Set([...users.flatMap(({ secret }) => secret ?? []), ...stored]);
  if (all.size === 0) return null;
  return (
    <section aria-labelledby="secrets">
      <h2 id="secrets">Secrets</h2>
      <ul class="list">
        {[...all].map((name) => (
          <Secret
            key={name}
            name={name}
            isStored={stored.includes(name)}
            users={list(users.filter(({ secret }) => secret === name).map(({ user }) => user))}
            store={(value) => change('PUT', 'secret', { name, value })}
          />
        ))}
      </ul>
    </section>
  );
}

interface SecretProps {
  readonly name: string;
  readonly isStored: boolean;
  readonly users: string;
  readonly store: (value: string | null) => Promise<void>;
}

function Secret({ name, isStored, users, store }: SecretProps) {
  const [typed, setTyped] = useState<string | null>(null);
  const [isRemoving, setRemoving] = useState(false);
  const verb = isStored ? 'Replace' : 'Set';
  return (
    <li>
      <div class="grow">
        <b>{name}</b>
        <p class={isStored ? 'muted' : 'mistake'}>
          {users === ''
            ? 'No alert uses it, but backups, a bucket or a provider may.'
            : `It is ${isStored ? 'stored' : 'missing'} for ${users}.`}
        </p>
      </div>
      <div class="orders">
        <button
          type="button"
          aria-label={`${verb} the secret ${name}`}
          onClick={() => setTyped('')}
        >
          {verb}
        </button>
        {isStored && (
          <button
            type="button"
            aria-label={`Remove the secret ${name}`}
            onClick={() => setRemoving(true)}
          >
            Remove
          </button>
        )}
      </div>
      {typed !== null && (
        <FormDialog
          title={`${verb} the secret ${name}`}
          button="Save on all servers"
          onSubmit={() => store(typed)}
          onClose={() => setTyped(null)}
        >
          <Input
            label="New value"
            help="It is never shown again."
            isSecret
            isRequired
            value={typed}
            onValue={setTyped}
          />
        </FormDialog>
      )}
      {isRemoving && (
        <FormDialog
          title={`Remove the secret ${name}?`}
          button="Remove"
          isDanger
          onSubmit={() => store(null)}
          onClose={() => setRemoving(false)}
        >
          <p class="consequence">
            It is removed from all servers.{' '}
            {users === ''
              ? 'If it is the only password of a repository, its backups are lost.'
              : `Without it, ${users} will fail.`}
          </p>
        </FormDialog>
      )}
    </li>
  );
}

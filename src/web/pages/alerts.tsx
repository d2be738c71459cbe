/** All alerts of all servers, and who is told of them. */
import { useEffect, useRef, useState } from 'preact/hooks';
import type { ClusterStatus } from '../../client/client.ts';
import type {
  AlertList as Listed,
  ChannelSettings,
  SettingChanged,
} from '../../contract/alert-delivery.ts';
import { call, on } from '../lib/api.ts';
import { type Lists, usePolled } from '../lib/delivery.ts';
import { allServers, answeredBy, answering } from '../lib/live.ts';
import { may } from '../lib/session.ts';
import { list } from '../lib/text.ts';
import { AlertList, clusterFaults } from '../parts/alerts.tsx';
import { Missing } from '../parts/missing.tsx';
import { ErrorNotice, Notice, RecordText } from '../parts/notice.tsx';
import { Untold } from '../parts/untold.tsx';
import { Channels } from './alerts/channels.tsx';
import { Deliveries } from './alerts/deliveries.tsx';
import type { Change } from './alerts/form.tsx';
import { Secrets } from './alerts/secrets.tsx';
import { Silences } from './alerts/silences.tsx';
import '../styles/form.css';
import '../styles/lists.css';

export function Alerts() {
  const servers = allServers();
  const alerts = clusterFaults();
  const silent = servers.filter(({ error }) => error !== null).map(({ node }) => node);
  const [round, setRound] = useState(0);
  const { answers: lists, errors } = usePolled<Listed>('/alerts', round);
  // One lost answer must not close a dialog in which somebody is typing.
  const known = useRef<Listed | undefined>(undefined);
  known.current = lists.get(answeredBy.value ?? '') ?? [...lists.values()][0] ?? known.current;
  const own = known.current;
  return (
    <>
      <h1 tabIndex={-1}>Alerts</h1>
      <Untold lists={lists} />
      {silent.length > 0 && (
        <Notice tone="warn">
          <p>{list(silent)} cannot report new alerts. What is shown was known last.</p>
        </Notice>
      )}
      <section aria-label="Open alerts">
        {alerts.length === 0 ? (
          <p class="muted">
            There are no alerts. An alert stays here for as long as its cause lasts.
          </p>
        ) : (
          <AlertList alerts={alerts} />
        )}
        {may('control') && <Try />}
      </section>
      <Missing nodes={answering()} errors={errors} what="The channels" />
      {own !== undefined && (
        <Delivery own={own} lists={lists} refresh={() => setRound((count) => count + 1)} />
      )}
      <Deliveries round={round} />
    </>
  );
}

type Changed = Partial<SettingChanged & Pick<ClusterStatus, 'unchecked'>>;

function Delivery({
  own,
  lists,
  refresh,
}: {
  readonly own: Listed;
  readonly lists: Lists;
  readonly refresh: () => void;
}) {
  const [settings, setSettings] = useState<ChannelSettings | null>(null);
  const [{ unchecked = [], later = unchecked, doubt = null }, setChanged] = useState<Changed>({});
  const load = async (): Promise<void> => {
    // After a failure, the next answer about the alerts leads to another attempt.
    if (may('admin'))
      await call<ChannelSettings>('api/v1/alerts/channels').then(setSettings, () => null);
  };
  useEffect(() => void load(), [own]);
  const change: Change = async (method, path, json) => {
    setChanged(await call<Changed>(`api/v1/alerts/${path}`, { method, json }));
    refresh();
    await load();
  };
  return (
    <>
      {later.length > 0 && (
        <Notice tone="warn">
          <p>The change has not reached {list(later)} yet, and is passed on as soon as possible.</p>
        </Notice>
      )}
      {doubt !== null && (
        <Notice tone="warn">
          <RecordText record={{ message: doubt }} />
        </Notice>
      )}
      <Channels own={own} lists={lists} settings={settings} change={change} onTested={refresh} />
      {settings !== null && <Secrets stored={own.secrets} settings={settings} change={change} />}
      <Silences silences={own.silences} lists={lists} change={change} />
    </>
  );
}

/** Raises an alert that means nothing on each server that answers. */
function Try() {
  const [error, setError] = useState<unknown>(null);
  const raise = async (): Promise<void> => {
    setError(null);
    const servers = allServers().filter((server) => server.error === null);
    const raised = await Promise.allSettled(
      servers.map(({ node }) => call(on(node, '/alerts/test'), { method: 'POST', json: {} })),
    );
    const failed = raised.find((one) => one.status === 'rejected');
    if (failed !== undefined) setError(failed.reason);
  };
  return (
    <div class="try">
      <button type="button" onClick={() => void raise()}>
        Raise a test alert
      </button>
      <span class="muted">It appears wherever alerts arrive, and ends after a minute.</span>
      {error !== null && <ErrorNotice error={error} />}
    </div>
  );
}

/** The servers of the cluster, how they hear each other, and how another one joins. */
import { useEffect, useState } from 'preact/hooks';
import type {
  ClusterCheck,
  ClusterNodeStatus,
  ClusterStatus,
  IssuedToken,
} from '../../client/client.ts';
import { call, Refusal, send } from '../lib/api.ts';
import { server } from '../lib/live.ts';
import { useDraft } from '../lib/drafts.ts';
import { link } from '../lib/route.ts';
import { may } from '../lib/session.ts';
import { duration, list } from '../lib/text.ts';
import { issueToken } from '../lib/token.ts';
import { ArbiterSection } from '../parts/arbiter.tsx';
import { Copy } from '../parts/copy.tsx';
import { ErrorNotice, Notice, RecordText, upper } from '../parts/notice.tsx';
import { Mark, type Tone } from '../parts/state.tsx';
import { isFault, toneOfServer } from '../tones.ts';
import '../styles/lists.css';

const pollMs = 3000;

export function Cluster() {
  const [cluster, setCluster] = useState<ClusterStatus | null>(null);
  const [error, setError] = useState<unknown>(null);
  const load = (): Promise<void> =>
    call<ClusterStatus>('api/v1/cluster').then((status) => {
      setCluster(status);
      setError(null);
    }, setError);
  useEffect(() => {
    void load();
    const timer = setInterval(() => void load(), pollMs);
    return () => clearInterval(timer);
  }, []);
  return (
    <>
      <h1 tabIndex={-1}>Cluster</h1>
      {error !== null && cluster === null && <ErrorNotice error={error} />}
      {cluster !== null && (
        <>
          <Servers cluster={cluster} />
          {may('admin') && <Join />}
          {may('admin') && <ArbiterSection />}
          {may('admin') && <File onApplied={() => void load()} />}
        </>
      )}
    </>
  );
}

function reachOf({ reach, connected, sameConfig }: ClusterNodeStatus): readonly [Tone, string] {
  if (reach === 'self') return ['good', 'Shows this page'];
  if (reach === 'silent') return ['bad', 'Silent'];
  if (reach === 'heard') return ['warn', 'Is heard, but does not hear this server'];
  if (!connected) return ['moving', 'Heartbeats arrive, but its agent is not connected'];
  if (sameConfig === false) return ['moving', 'Has another cluster.xml'];
  return ['good', 'Connected'];
}

function Servers({ cluster: { nodes } }: { readonly cluster: ClusterStatus }) {
  return (
    <section aria-labelledby="servers">
      <h2 id="servers">Servers</h2>
      <ul class="list">
        {nodes.map((node) => {
          const [reach, text] = reachOf(node);
          const view = server(node.node);
          const tone = reach === 'good' && view !== null ? toneOfServer(view) : reach;
          return (
            <li key={node.node}>
              <Mark tone={tone} />
              <div class="grow">
                <a href={link('servers', node.node)} data-row>
                  {node.node}
                </a>
                <p class="muted">
                  {text}
                  {tone !== reach && isFault(tone) && ', but needs attention'}
                  {node.admits && '. Admits other servers'}
                </p>
              </div>
              <p class="muted">
                {node.addrs.map(({ lan, addr }) => (
                  <span key={`${lan} ${addr}`} class="address">
                    {lan} <code>{addr}</code>{' '}
                  </span>
                ))}
              </p>
              <p class="muted">{server(node.node)?.summary?.version}</p>
            </li>
          );
        })}
      </ul>
    </section>
  );
}

/** Another server joins with a command that contains a secret. */
function Join() {
  const [token, setToken] = useState<IssuedToken | null>(null);
  const [error, setError] = useState<unknown>(null);
  const issue = async (): Promise<void> => {
    setError(null);
    try {
      setToken(await issueToken());
    } catch (cause) {
      setError(cause);
    }
  };
  return (
    <section aria-labelledby="join">
      <h2 id="join">Add a server</h2>
      {error !== null && <ErrorNotice error={error} />}
      {token === null ? (
        <>
          <p class="lead muted">
            Install Holdfast on the server. It joins with a command that you get here.
          </p>
          <button type="button" onClick={() => void issue()}>
            Get the command
          </button>
        </>
      ) : (
        <>
          <p class="lead">
            Run this as root on the other server within {duration(token.expiresInMs)}. It also
            starts the agent there.
          </p>
          <Copy text={token.joinLine} label="command to join" />
          <p class="muted">The server appears in the list above as soon as it answers.</p>
        </>
      )}
    </section>
  );
}

type Outcome =
  | { readonly kind: 'losses'; readonly check: ClusterCheck }
  | { readonly kind: 'refused'; readonly error: unknown }
  | { readonly kind: 'applied'; readonly away: readonly string[] };

/** cluster.xml as text. It is checked on all servers before it is applied on any. */
function File({ onApplied }: { readonly onApplied: () => void }) {
  const [{ former, text } = { former: null, text: '' }, setDraft] = useDraft<{
    /** The file that was in force when somebody began to edit it. */
    readonly former: string | null;
    readonly text: string;
  }>('cluster.xml');
  const [outcome, setOutcome] = useState<Outcome | null>(null);
  const open = async (): Promise<void> => {
    const xml = await (await send('api/v1/cluster/config')).text();
    setDraft({ former: xml, text: xml });
  };
  const attempt = async (work: () => Promise<Outcome | null>): Promise<void> => {
    setOutcome(null);
    setOutcome(await work().catch((error: unknown): Outcome => ({ kind: 'refused', error })));
  };
  const check = (): Promise<void> =>
    attempt(async () => {
      const json = { xml: text };
      const found = await call<ClusterCheck>('api/v1/cluster/config/check', {
        method: 'POST',
        json,
      });
      return { kind: 'losses', check: found };
    });
  const apply = (): Promise<void> =>
    attempt(async () => {
      const current = await (await send('api/v1/cluster/config')).text();
      if (current !== former) {
        const message = 'somebody else has changed cluster.xml in the meantime';
        const hint = 'Copy your text, load the file in force, and make your changes there.';
        throw new Refusal(409, { message, hint });
      }
      const json = { xml: text };
      const status = await call<ClusterStatus>('api/v1/cluster/config', { method: 'PUT', json });
      await open();
      onApplied();
      return { kind: 'applied', away: status.unchecked ?? [] };
    });
  const isChanged = former !== null && text !== former;
  return (
    <section aria-labelledby="file">
      <h2 id="file">cluster.xml</h2>
      {former === null ? (
        <button type="button" onClick={() => void attempt(async () => (await open(), null))}>
          Edit the file
        </button>
      ) : (
        <>
          <textarea
            class="file"
            rows={18}
            spellcheck={false}
            aria-labelledby="file"
            value={text}
            onInput={(event) => setDraft({ former, text: event.currentTarget.value })}
          />
          <div class="buttons">
            <button
              type="button"
              class="primary"
              disabled={!isChanged}
              onClick={() => void apply()}
            >
              Apply on all servers
            </button>
            <button type="button" onClick={() => void check()}>
              Check
            </button>
            <button type="button" onClick={() => void attempt(async () => (await open(), null))}>
              Load the file in force
            </button>
          </div>
        </>
      )}
      {outcome !== null && <Result outcome={outcome} />}
    </section>
  );
}

function Result({ outcome }: { readonly outcome: Outcome }) {
  if (outcome.kind === 'refused') return <ErrorNotice error={outcome.error} />;
  if (outcome.kind === 'applied') {
    return (
      <Notice tone="good">
        <p>
          The file is in force on all servers
          {outcome.away.length > 0 &&
            ` but ${list(outcome.away)}, which will receive it when they answer`}
          .
        </p>
      </Notice>
    );
  }
  const { losses, unchecked } = outcome.check;
  return (
    <>
      {losses.length === 0 && (
        <Notice tone="good">
          <p>The file is valid, and all modules keep a valid configuration.</p>
        </Notice>
      )}
      {losses.map(({ node, module, error }) => (
        <Notice key={`${node} ${module}`}>
          <p>
            {module} on {node} would have no valid configuration:
          </p>
          <RecordText record={error} />
        </Notice>
      ))}
      {unchecked.length > 0 && (
        <Notice tone="warn">
          <p>{upper(`not asked, because they do not answer: ${list(unchecked)}`)}</p>
        </Notice>
      )}
    </>
  );
}

/** Follows an order to protect a service until its verdict. Everything comes from the server, so the page can be reloaded. */
import { useEffect, useState } from 'preact/hooks';
import type { Operation } from '../../../contract/answers/operation.ts';
import { progressOf, type Protected, type ProtectProgress } from '../../../contract/protect.ts';
import { call, on, Refusal } from '../../lib/api.ts';
import { allServers } from '../../lib/live.ts';
import { link } from '../../lib/route.ts';
import { list } from '../../lib/text.ts';
import { Notice, RecordText, upper } from '../../parts/notice.tsx';
import { Trial } from './clients.tsx';
import { Risks } from '../../parts/risks.tsx';
import { protectionOf, verdictWords } from '../../words.ts';
import { NoChannel } from './begin.tsx';
import { titleOf } from './guests.tsx';

interface Followed {
  readonly node: string;
  readonly unit: string;
  readonly module: string;
  /** The id of the operation. */
  readonly id: string;
}

interface Known {
  readonly operation?: Operation;
  readonly progress?: ProtectProgress | undefined;
  /** `forgotten`: the agent no longer knows the operation. */
  readonly trouble?: 'silent' | 'forgotten';
}

const pollMs = 500;

function useKnown({ node, module, id }: Followed): Known {
  const [known, setKnown] = useState<Known>({});
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    const read = async (): Promise<void> => {
      try {
        const [operation, all] = await Promise.all([
          call<Operation>(on(node, `/operations/${encodeURIComponent(id)}`), { signal }),
          call<readonly ProtectProgress[]>(on(node, '/protect'), { signal }),
        ]);
        setKnown({ operation, progress: progressOf(module, all) });
        if (operation.state !== 'running') return;
      } catch (error) {
        if (signal.aborted) return;
        const isForgotten = error instanceof Refusal && error.status === 404;
        setKnown({ trouble: isForgotten ? 'forgotten' : 'silent' });
        if (isForgotten) return;
      }
      setTimeout(() => void read(), pollMs);
    };
    void read();
    return () => stop.abort();
  }, [node, module, id]);
  return known;
}

export function Protecting(followed: Followed) {
  const { node, unit, module } = followed;
  const { operation, progress, trouble } = useKnown(followed);
  if (operation?.state === 'done') return <Verdict {...(operation.result as Protected)} />;
  if (operation?.error) {
    return (
      <div class="steps">
        <h1 tabIndex={-1}>{titleOf(unit)} could not be protected</h1>
        <Notice>
          <RecordText record={operation.error} />
        </Notice>
        <p>
          <a class="button" href={link('new', 'protect', node, unit)}>
            Back to the settings
          </a>
        </p>
      </div>
    );
  }
  const { sentBytes = 0, leftBytes = 0 } = progress?.copy ?? {};
  return (
    <div class="steps">
      <h1 tabIndex={-1}>Protecting {titleOf(unit)}</h1>
      {trouble === 'forgotten' ? (
        <Notice tone="warn">
          <p>
            {node} no longer knows how this order ended. Look at{' '}
            <a href={link('modules', module)}>the present state of {module}</a>.
          </p>
        </Notice>
      ) : (
        <section>
          <p role="status">
            {trouble === 'silent'
              ? `${node} does not answer at the moment.`
              : upper(progress?.text ?? 'examining the servers')}
          </p>
          {leftBytes > 0 && (
            <progress aria-label="The first copy" max={sentBytes + leftBytes} value={sentBytes} />
          )}
          <p class="muted">
            The servers continue if you leave this page. If a step fails, they undo the changes.
          </p>
        </section>
      )}
    </div>
  );
}

function Verdict({ module, plan, protection }: Protected) {
  const verdict = (protectionOf(module, allServers()) ?? protection)?.verdict;
  return (
    <>
      <h1 tabIndex={-1}>
        {module} is {verdict === undefined ? 'running' : verdictWords[verdict].toLowerCase()}
      </h1>
      <Notice tone={verdict === 'protected' ? 'good' : 'warn'}>
        {plan.guest === undefined ? (
          <p>
            Clients connect to <b>{list(plan.vips)}</b>, whichever server answers.{' '}
            <code>holdfast unprotect {module}</code> gives the service back to systemd.
          </p>
        ) : (
          <p>
            The guest keeps its addresses, whichever server runs it.{' '}
            <code>holdfast unprotect {module}</code> gives it back to libvirt.
          </p>
        )}
      </Notice>
      {plan.client !== undefined && <Trial command={plan.client} />}
      <NoChannel />
      <Risks name={module} />
      <p class="choices">
        <a class="button primary" href={link('modules', module)}>
          Open {module}
        </a>
      </p>
    </>
  );
}

/** The button that frees a server for maintenance, and the one that gives it its work back. */
import { useState } from 'preact/hooks';
import type { Preview } from '../../contract/answers/operation.ts';
import type { EvacuationPlan } from '../../contract/planned-work.ts';
import { call, on } from '../lib/api.ts';
import { server } from '../lib/live.ts';
import { post } from '../lib/operations.ts';
import { may } from '../lib/session.ts';
import { marked, Notice, upper } from './notice.tsx';
import { Confirm, refusedBy } from './order.tsx';

type Asked = Pick<EvacuationPlan, 'risks'> & { readonly preview: Preview };

async function ask(node: string): Promise<Asked> {
  try {
    const { steps, risks } = await call<EvacuationPlan>(on(node, '/evacuate/preview'));
    const consequence = [...steps, `${node} stays out of service until you bring it back`]
      .map(upper)
      .join(' ');
    return {
      risks,
      preview: { consequence, danger: risks.length > 0 ? 'name' : 'confirm', refusal: null },
    };
  } catch (error) {
    return { risks: [], preview: refusedBy(error) };
  }
}

export function Evacuate({ node }: { readonly node: string }) {
  const [asked, setAsked] = useState<Asked | null>(null);
  const modules = server(node)?.summary?.modules ?? [];
  const isDoing = (what: string): boolean => modules.some(({ activity }) => activity === what);
  if (isDoing('evacuation')) return <p class="orders">Its work is moving to the others …</p>;
  if (isDoing('return')) return <p class="orders">Its modules are starting again …</p>;
  const isEvacuated = modules.some(({ evacuated }) => evacuated);
  const isRunning = modules.some(({ state }) => state !== 'STOP');
  const force = asked !== null && asked.risks.length > 0;
  return (
    <div class="orders evacuate">
      {isEvacuated && <b>{isRunning ? 'Partly evacuated' : 'Evacuated'}</b>}
      {isRunning && may('control') && (
        <button
          type="button"
          aria-label={`Evacuate ${node}`}
          onClick={() => void ask(node).then(setAsked)}
        >
          Evacuate
        </button>
      )}
      {isEvacuated && may('control') && (
        <button
          type="button"
          aria-label={`Bring back ${node}`}
          onClick={() => void post(`${node}: bring back`, node, '/evacuate/undo', {})}
        >
          Bring back
        </button>
      )}
      {asked !== null && (
        <Confirm
          label={force ? 'Evacuate anyway' : 'Evacuate'}
          subject={node}
          name={node}
          preview={asked.preview}
          onConfirm={() => void post(`${node}: evacuate`, node, '/evacuate', { force })}
          onClose={() => setAsked(null)}
        >
          {force && (
            <Notice>
              {asked.risks.map((risk) => (
                <p key={risk}>{marked(upper(risk))}</p>
              ))}
            </Notice>
          )}
        </Confirm>
      )}
    </div>
  );
}

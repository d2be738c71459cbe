/** The newest attempts of all servers to deliver messages, with the answers of the receivers. */
import type { Attempt } from '../../../contract/alert-delivery.ts';
import { usePolled } from '../../lib/delivery.ts';
import { marked, upper } from '../../parts/notice.tsx';
import { Mark } from '../../parts/state.tsx';
import { Time } from '../../parts/time.tsx';

const shown = 10;

export function Deliveries({ round }: { readonly round: number }) {
  const { answers } = usePolled<readonly Attempt[]>(`/alerts/log?limit=${shown}`, round);
  const attempts = [...answers]
    .flatMap(([node, own]) => own.map((attempt) => ({ ...attempt, node })))
    .sort((a, b) => b.wallMs - a.wallMs)
    .slice(0, shown);
  if (attempts.length === 0) return null;
  return (
    <section aria-labelledby="deliveries">
      <h2 id="deliveries">Latest deliveries</h2>
      <ul class="list">
        {attempts.map(({ node, seq, wallMs, channel, kind, text, outcome, answer }) => (
          <li key={`${node} ${seq}`}>
            <Mark tone={outcome === 'delivered' ? 'good' : 'bad'} />
            <div class="grow">
              <p>{marked(upper(kind === 'end' ? `ended: ${text}` : text))}</p>
              <p class="muted">
                <Time at={wallMs} /> · from {node} to {channel} · {outcome}: {marked(answer)}
              </p>
            </div>
          </li>
        ))}
      </ul>
    </section>
  );
}

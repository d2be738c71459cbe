/** What `protect` has found and would do. */
import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { ProtectPlan } from '../../../contract/protect.ts';
import type { Fact } from '../../facts.ts';
import { link } from '../../lib/route.ts';
import { list } from '../../lib/text.ts';
import { marked, Notice, RecordText } from '../../parts/notice.tsx';

const noArbiter = 'HF-PROTECT-005';

const acks = {
  strict: 'Every write waits until both servers have it.',
  fsync: 'What the application syncs is on both servers.',
} as const;

function findings(plan: ProtectPlan): readonly Fact[] {
  const { module, mode, servers, ports, directories, ack } = plan;
  const all: readonly Fact[] = [
    ['Module', `${module}, a ${mode} on ${list(servers, Infinity)}`],
    ['Preset', plan.preset ?? ''],
    ['Virtual IP', plan.vips.join(', ')],
    plan.guest ? ['Virtual machine', plan.guest.name] : ['Services', plan.units.join(', ')],
    ['Users', plan.users.join(', ')],
    ['Ports', ports.map(({ port, protocol }) => `${port}/${protocol}`).join(', ')],
    ...directories.map(({ path, source }): Fact => ['Directory', `${path} (${source})`]),
    ['Writes', ack === null ? '' : acks[ack]],
    ['Checks', plan.checks?.join(', ') ?? ''],
  ];
  return all.filter(([, value]) => value !== '');
}

/** The children are shown only if the plan can be carried out. */
export function Plan({
  plan,
  children,
}: {
  readonly plan: ProtectPlan;
  readonly children: ComponentChildren;
}) {
  const { module, exists, steps, notes, obstacles, xml } = plan;
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => heading.current?.focus(), []);
  return (
    <section class="plan">
      <h2 tabIndex={-1} ref={heading}>
        The plan
      </h2>
      {obstacles.map((obstacle) => (
        <Notice key={obstacle.message}>
          <RecordText record={obstacle} />
          {obstacle.code === noArbiter && (
            <p>
              <a href={link('cluster')}>Choose an arbiter</a>. What you have typed stays here.
            </p>
          )}
        </Notice>
      ))}
      <dl class="facts">
        {findings(plan).map(([label, value]) => (
          <div key={label + value}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      <Sentences title="What Holdfast will do" all={steps} />
      <Sentences title="Good to know" all={notes} />
      <details>
        <summary>The configuration of the module</summary>
        <pre>{xml}</pre>
      </details>
      {exists ? (
        <p>
          Nothing is to be done. <a href={link('modules', module)}>Open {module}</a>
        </p>
      ) : obstacles.length > 0 ? (
        <p class="mistake">Remove the obstacles above, and show the plan again.</p>
      ) : (
        children
      )}
    </section>
  );
}

function Sentences({ title, all }: { readonly title: string; readonly all: readonly string[] }) {
  if (all.length === 0) return null;
  return (
    <div>
      <h3>{title}</h3>
      <ul class="bullets">
        {all.map((text) => (
          <li key={text}>{marked(text)}</li>
        ))}
      </ul>
    </div>
  );
}

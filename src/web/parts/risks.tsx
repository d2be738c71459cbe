/** What endangers a module, with the remedies. An administrator can accept a risk instead. */
import { useState } from 'preact/hooks';
import type { Risk } from '../../contract/protection.ts';
import { allServers } from '../lib/live.ts';
import { post } from '../lib/operations.ts';
import { may } from '../lib/session.ts';
import { copiesOf, protectionOf } from '../words.ts';
import { RecordText, upper } from './notice.tsx';
import { Confirm } from './order.tsx';
import { Mark } from './state.tsx';
import { Since, Time } from './time.tsx';

export function Risks({ name }: { readonly name: string }) {
  const [asked, setAsked] = useState<Risk | null>(null);
  const [reason, setReason] = useState('');
  const servers = allServers();
  const protection = protectionOf(name, servers);
  const own = copiesOf(name, servers).find((copy) => copy.protection === protection);
  if (protection === null || own === undefined) return null;
  const { verdict, risks, inspectedWallMs } = protection;
  const order = (title: string, path: string, json: object): void =>
    void post(`${name}: ${title}`, own.node, `/modules/${encodeURIComponent(name)}/${path}`, json);
  const toggle = (risk: Risk): void => {
    setReason('');
    if (risk.accepted) order('revoke an acceptance', 'risks', { risk: risk.id, accepted: false });
    else setAsked(risk);
  };
  return (
    <section aria-labelledby="risks" class="evidence">
      <div class="section-head">
        <div>
          <h2 id="risks">Risks</h2>
          <p class="muted">
            {risks.length === 0 && 'None was found. '}
            {inspectedWallMs !== null && (
              <>
                Last inspection: <Time at={inspectedWallMs} />
              </>
            )}
          </p>
        </div>
        {may('control') && own.mode !== 'light' && (
          <button type="button" onClick={() => order('inspect', 'inspect', {})}>
            Inspect now
          </button>
        )}
      </div>
      <ul class="list" hidden={risks.length === 0}>
        {risks.map((risk) => (
          <li key={`${risk.id} ${risk.node}`}>
            <Mark tone={risk.accepted ? 'idle' : risk.blocksSwap ? 'bad' : 'warn'} />
            <div class="grow">
              {risk.accepted && <b>Accepted</b>}
              <RecordText
                record={{ code: risk.reason.code, message: risk.text, hint: risk.remedy }}
              />
            </div>
            {may('admin') && verdict !== 'down' && (
              <button type="button" onClick={() => toggle(risk)}>
                {risk.accepted ? 'Revoke' : 'Accept'}
              </button>
            )}
          </li>
        ))}
      </ul>
      {protection.proofs?.map(({ node, kind, wallMs, isCurrent }) => (
        <p class="muted" key={node}>
          Proof: {node} {kind === 'service' ? 'served the application' : 'passed a rehearsal'}{' '}
          <Since from={performance.now() - (Date.now() - wallMs)} /> ago
          {isCurrent ? '.' : ', but has changed since.'}
        </p>
      ))}
      {protection.coverage && <p class="muted">{upper(protection.coverage)}</p>}
      {protection.probes
        ?.filter(({ state }) => state === 'answered')
        .map(({ node, addr, text }) => (
          <p class="muted" key={`${node} ${addr}`}>
            Path probe: {text}.
          </p>
        ))}
      {asked !== null && (
        <Confirm
          label="Accept the risk"
          subject={name}
          name={name}
          preview={{
            consequence: `${upper(asked.text)} An accepted risk is still shown, but raises no alert.`,
            danger: 'confirm',
            refusal: null,
          }}
          onConfirm={() =>
            order('accept a risk', 'risks', { risk: asked.id, accepted: true, reason })
          }
          onClose={() => setAsked(null)}
        >
          <label class="field">
            <span>Reason (optional)</span>
            <input
              value={reason}
              maxLength={256}
              onInput={(event) => setReason(event.currentTarget.value)}
            />
          </label>
        </Confirm>
      )}
    </section>
  );
}

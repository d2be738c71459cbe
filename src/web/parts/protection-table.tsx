/** For each module: its verdict, where clients reach it, and the evidence that it would survive a failure. */
import { allServers, moduleNames } from '../lib/live.ts';
import { link } from '../lib/route.ts';
import { duration, list, plural } from '../lib/text.ts';
import { toneOfModule } from '../tones.ts';
import {
  arbiterRisk,
  backupsOf,
  copiesOf,
  drillWords,
  protectionOf,
  verdictOf,
  verdictWords,
} from '../words.ts';
import { useLastMove } from './last-move.tsx';
import { Mark } from './state.tsx';
import { Table } from './table.tsx';
import { Time, useNow } from './time.tsx';
import '../styles/lists.css';

const heads = [
  'Module',
  'Verdict',
  'Address',
  'Arbiter',
  'Last move',
  'Last drill',
  'Latest backup',
];

type Copies = ReturnType<typeof copiesOf>;

export function ProtectionTable() {
  if (moduleNames.value.length === 0) return null;
  return (
    <section aria-labelledby="protection" class="protection">
      <h2 id="protection">Protection</h2>
      <Table label="Protection of each module">
        <thead>
          <tr>
            {heads.map((head) => (
              <th key={head} scope="col">
                {head}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {moduleNames.value.map((name) => (
            <Row key={name} name={name} />
          ))}
        </tbody>
      </Table>
    </section>
  );
}

function Row({ name }: { readonly name: string }) {
  const servers = allServers();
  const copies = copiesOf(name, servers);
  const protection = protectionOf(name, servers);
  const addrs = [...new Set(copies.flatMap((copy) => copy.addrs ?? []))];
  const accepted = protection?.risks.filter((risk) => risk.accepted).length ?? 0;
  const drill = protection?.lastDrill ?? null;
  return (
    <tr>
      <th scope="row">{name}</th>
      <td data-head="Verdict">
        {protection === null ? (
          '–'
        ) : (
          <a href={link('modules', name)}>
            <Mark tone={toneOfModule(verdictOf(name, servers), servers)} />
            {verdictWords[protection.verdict]}
          </a>
        )}
        {accepted > 0 && <small>{plural(accepted, 'accepted risk')}</small>}
      </td>
      <td data-head="Address">
        {addrs.length === 0 ? '–' : addrs.map((addr) => <div key={addr}>{addr}</div>)}
      </td>
      <Arbiter copies={copies} />
      <LastMove name={name} copies={copies} />
      {drill === null ? (
        <None />
      ) : (
        <td data-head="Last drill">
          <Time at={drill.beganWallMs} />
          <small class={drill.outcome === 'failed' ? 'fault' : ''}>{drillWords(drill)}</small>
        </td>
      )}
      <LatestBackup name={name} copies={copies} />
    </tr>
  );
}

function LatestBackup({ name, copies }: { readonly name: string; readonly copies: Copies }) {
  const status = backupsOf(copies)?.status;
  const href = link('modules', name, 'backups');
  if (status === undefined) {
    return copies[0]?.mode === 'mirror' ? (
      <td data-head="Latest backup">
        <a href={href}>Not set up</a>
      </td>
    ) : (
      <None />
    );
  }
  const { latest, isOverdue, failure, lastProof, lastPassedProof } = status;
  return (
    <td data-head="Latest backup">
      <a href={href}>{latest === null ? 'None yet' : <Ago at={latest.wallMs} />}</a>
      {isOverdue && <small class="fault">Overdue</small>}
      {failure !== null && <small class="fault">Last attempt failed</small>}
      {lastProof?.outcome === 'failed' ? (
        <small class="fault">Rehearsal failed</small>
      ) : (
        lastPassedProof !== null && (
          <small>
            Rehearsed <Ago at={lastPassedProof.endedWallMs} />
          </small>
        )
      )}
    </td>
  );
}

/** On a narrow screen, only the cells with `data-head` are shown, one below the other. */
const None = () => <td>–</td>;

function Ago({ at }: { readonly at: number }) {
  return <>{duration(Math.max(1000, useNow() - at))} ago</>;
}

function Arbiter({ copies }: { readonly copies: Copies }) {
  const all = copies.flatMap(({ node, state, mirror }) =>
    mirror?.arbiter ? [{ node, isAsking: state !== 'STOP', ...mirror.arbiter }] : [],
  );
  const seenAs = (...states: string[]): string[] =>
    all.flatMap(({ node, isAsking, state }) => (isAsking && states.includes(state) ? node : []));
  // A standby learns only from its inspections whether it reaches the arbiter.
  const risks = copies
    .flatMap(({ protection }) => protection?.risks ?? [])
    .filter(({ reason }) => reason.code === arbiterRisk);
  const lost = [
    ...new Set([...seenAs('silent', 'bad'), ...risks.flatMap(({ node }) => node ?? [])]),
  ].sort();
  if (all.length === 0 && lost.length === 0) return <None />;
  return (
    <td data-head="Arbiter">
      {all[0]?.text}
      {lost.length > 0 ? (
        <small class="fault">{list(lost)} cannot use it</small>
      ) : (
        seenAs('ok').length > 0 && <small>Reachable</small>
      )}
    </td>
  );
}

function LastMove({ name, copies }: { readonly name: string; readonly copies: Copies }) {
  const move = useLastMove(name, copies);
  if (!move) return <None />;
  return (
    <td data-head="Last move">
      <a href={link('modules', name, 'timeline')}>
        <Time at={move.wallMs} />
      </a>
      <small>{move.short}</small>
    </td>
  );
}

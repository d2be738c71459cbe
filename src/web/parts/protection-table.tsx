/** For each module: its verdict, where clients reach it, and the evidence that it would survive a failure. */
import { useEffect, useState } from 'preact/hooks';
import type { Takeover } from '../../api/history-answers.ts';
import { call, ofModule } from '../lib/api.ts';
import { allServers, moduleNames } from '../lib/live.ts';
import { link } from '../lib/route.ts';
import { duration, list, plural } from '../lib/text.ts';
import {
  arbiterRisk,
  backupsOf,
  copiesOf,
  drillWords,
  protectionOf,
  verdictWords,
} from '../words.ts';
import { Mark } from './state.tsx';
import { Table } from './table.tsx';
import { Time, useNow } from './time.tsx';
import '../styles/lists.css';

const tones = { protected: 'good', atRisk: 'warn', down: 'bad' } as const;
const heads = [
  'Module',
  'Verdict',
  'Address',
  'Arbiter',
  'Last takeover',
  'Last drill',
  'Latest backup',
];
/** The journals are read only when the states have settled, so that this never competes with a takeover. */
const settledMs = 1000;
/** Any server of a farm knows of a lost one, so a few are enough. */
const askedMax = 3;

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
      <td>
        {protection === null ? (
          '–'
        ) : (
          <a href={link('modules', name)}>
            <Mark tone={tones[protection.verdict]} />
            {verdictWords[protection.verdict]}
          </a>
        )}
        {accepted > 0 && <small>{plural(accepted, 'accepted risk')}</small>}
      </td>
      <td>{addrs.length === 0 ? '–' : addrs.map((addr) => <div key={addr}>{addr}</div>)}</td>
      <Arbiter copies={copies} />
      <LastTakeover name={name} copies={copies} />
      <td>
        {drill === null ? '–' : <Time at={drill.beganWallMs} />}
        {drill !== null && (
          <small class={drill.outcome === 'failed' ? 'fault' : ''}>{drillWords(drill)}</small>
        )}
      </td>
      <LatestBackup name={name} copies={copies} />
    </tr>
  );
}

function LatestBackup({ name, copies }: { readonly name: string; readonly copies: Copies }) {
  const status = backupsOf(copies)?.status;
  const href = link('modules', name, 'backups');
  if (status === undefined) {
    return <td>{copies[0]?.mode === 'mirror' ? <a href={href}>Not set up</a> : '–'}</td>;
  }
  const { latest, isOverdue, failure, lastProof, lastPassedProof } = status;
  return (
    <td>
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
  return (
    <td>
      {all[0]?.text ?? '–'}
      {lost.length > 0 ? (
        <small class="fault">{list(lost)} cannot use it</small>
      ) : (
        seenAs('ok').length > 0 && <small>Reachable</small>
      )}
    </td>
  );
}

function LastTakeover({ name, copies }: { readonly name: string; readonly copies: Copies }) {
  const [last, setLast] = useState<Takeover | null>(null);
  const states = copies.map(({ node, state, readiness }) => node + state + readiness).join();
  useEffect(() => {
    const isMoving = copies.some(
      ({ state, readiness }) => readiness === 'Transient' && state !== 'SECOND',
    );
    if (isMoving || copies[0]?.mode === 'light') return undefined;
    const read = async (): Promise<void> => {
      const asked = copies
        .slice(0, askedMax)
        .map(({ node }) => call<Takeover[]>(ofModule(node, name, '/takeovers')).catch(() => []));
      const moves = (await Promise.all(asked)).flat().filter(({ kind }) => kind !== 'restart');
      setLast((known) =>
        moves.reduce((a, b) => (a !== null && a.endedWallMs >= b.endedWallMs ? a : b), known),
      );
    };
    const timer = setTimeout(() => void read(), settledMs);
    return () => clearTimeout(timer);
  }, [name, states]);
  if (last === null) return <td>–</td>;
  const { kind, node, from, beganWallMs, endedWallMs, beganEarlier } = last;
  return (
    <td>
      <a href={link('modules', name, 'timeline')}>
        <Time at={endedWallMs} />
      </a>
      <small>
        {kind === 'failure' ? `Loss of ${from ?? 'a server'}` : `Planned move to ${node}`},{' '}
        {beganEarlier && 'more than '}
        {duration(endedWallMs - beganWallMs)}
      </small>
    </td>
  );
}

/** Puts an incident into words: its cause, what clients notice, and one next step. */
import type { ModuleStatus } from '../contract/agent.ts';
import type { Incident, ReportedAlert } from '../contract/incident.ts';
import { errorRegistry } from '../errors.ts';
import { isAlert, parseAlertId } from '../messages/alert-ids.ts';
import { cableFaults, type Causes, isAmong, reporterOf } from './causes.ts';
import type { Fact } from './forms.ts';

export interface Impact {
  readonly text: string;
  /** The modules that answer no client, or confirm no write. */
  readonly down: readonly string[];
}

const namedMax = 4;

/** Returns the sentence and the next step of a fact for somebody who may be on another server. */
export function wordsOf(fact: Fact): { readonly text: string; readonly hint: string } {
  const named = (text: string): string =>
    text.replace(/(?<![\w-])[Tt]his server\b/g, () => reporterOf(fact));
  // Some alerts quote a whole error, whose remedy is more precise than that of their kind.
  const [, code = '', rest = ''] = /^error\[(HF-[A-Z]+-\d+)\] (.*)$/s.exec(fact.text) ?? [];
  const registry: Readonly<Record<string, { readonly hint: string }>> = errorRegistry;
  const [remedy = ''] = registry[code]?.hint.split('{') ?? [];
  const at = remedy === '' ? -1 : rest.lastIndexOf(`. ${remedy}`);
  if (at < 0) return { text: named(fact.text), hint: named(fact.hint) };
  return { text: named(`${rest.slice(0, at)} (${code})`), hint: named(rest.slice(at + 2)) };
}

/** Returns the sentence of a consequence. That of a shared alert is true only for the server that reports it. */
export function consequenceTextOf(fact: Fact): string {
  const { text } = wordsOf(fact);
  return isAmong(fact, ['lanDown', 'arbiter']) ? `${text} (seen from ${reporterOf(fact)})` : text;
}

/** A cable concerns all modules of its server, whichever of them has noticed it first. */
export function causeTextOf(cause: Fact): string {
  const { text } = wordsOf(cause);
  const prefix = `${cause.module}: `;
  return isAmong(cause, cableFaults) && text.startsWith(prefix) ? text.slice(prefix.length) : text;
}

/** Returns the fact whose next step counts. Getting a service back comes before the repair of the cause. */
export function leaderOf(cause: Fact, consequences: readonly Fact[]): Fact {
  return consequences.find(({ id }) => isAlert(id, 'refused')) ?? cause;
}

/**
 * Returns what the verdicts of the modules of the server `node` say about the clients that these facts concern.
 * `open` are the facts of all incidents.
 */
export function impactOf(
  facts: readonly Fact[],
  modules: readonly ModuleStatus[],
  node: string,
  open: readonly Fact[] = facts,
): Impact {
  const concerned = modules.filter(({ name, mode, state }) =>
    facts
      // A light module of the same name is another service.
      .filter((fact) => mode !== 'light' || reporterOf(fact) === node)
      .some(({ module }) => module === name || (module === null && state !== 'STOP')),
  );
  const namesWith = (wanted: ReturnType<typeof serviceOf>): string[] =>
    concerned.filter((one) => serviceOf(one, facts, open) === wanted).map(({ name }) => name);
  const [down, partial, served] = [namesWith('none'), namesWith('some'), namesWith('all')];
  const [waiting, unsure] = [namesWith('reads'), namesWith('unknown')];
  const sentences = [
    ...(down.length > 0 ? [`Clients of ${listed(down)} get no answer.`] : []),
    ...(waiting.length > 0 ? [`Writes to ${listed(waiting)} may have to wait.`] : []),
    ...(partial.length > 0 ? [`Some clients of ${listed(partial)} get no answer.`] : []),
    ...(unsure.length > 0 ? [`Clients of ${listed(unsure)} may not be served.`] : []),
    ...(served.length > 0 ? [`Clients of ${listed(served)} are served.`] : []),
  ];
  return { text: sentences.join(' '), down: [...down, ...waiting] };
}

function serviceOf(
  { name, protection, replica }: ModuleStatus,
  facts: readonly Fact[],
  open: readonly Fact[],
): 'none' | 'reads' | 'some' | 'unknown' | 'all' | null {
  if (protection === undefined) return null;
  if (protection.verdict === 'down') return 'none';
  const cutsReplication = ({ id }: Fact): boolean => {
    const { name: kind, values } = parseAlertId(id, [name]);
    return kind === 'peer'
      ? values.module === name
      : kind === 'lanDown' && values.lan === replica?.lan;
  };
  if (replica?.alone === false && replica.role !== 'none' && facts.some(cutsReplication))
    return 'reads';
  const fails = protection.probes?.some(({ state }) => state === 'failed' || state === 'partial');
  if (fails === true) return 'some';
  // Such a module keeps its verdict, although its application fails the health check.
  const isUnready = ({ id, module }: Fact) => module === name && isAlert(id, 'busy', 'failsOpen');
  return open.some(isUnready) ? 'unknown' : 'all';
}

function listed(names: readonly string[]): string {
  const rest = names.length - namedMax + 1;
  const shown = rest > 1 ? [...names.slice(0, namedMax - 1), `${rest} other modules`] : names;
  return new Intl.ListFormat('en-GB').format(shown);
}

/** Returns the incidents among open alerts, the gravest and newest first. */
export function incidentsOf(
  causes: Causes,
  modules: readonly ModuleStatus[],
  node: string,
): readonly Incident[] {
  const incidents = causes.facts
    .filter((fact) => causes.rootOf(fact) === null)
    .map((cause): Incident => {
      const consequences = causes.consequencesOf(cause);
      const all = [cause, ...consequences];
      return {
        ...reported(cause),
        text: causeTextOf(cause),
        severity: all.some(({ severity }) => severity === 'critical') ? 'critical' : 'warning',
        impact: impactOf(all, modules, node, causes.facts).text,
        hint: wordsOf(leaderOf(cause, consequences)).hint,
        consequences: consequences.map(reported),
      };
    });
  const rank = ({ severity }: Incident): number => (severity === 'critical' ? 0 : 1);
  return incidents.toSorted((a, b) => rank(a) - rank(b) || b.sinceWallMs - a.sinceWallMs);
}

function reported(fact: Fact): ReportedAlert {
  const { key, code, id, module, sinceWallMs } = fact;
  const severity = fact.severity === 'critical' ? 'critical' : 'warning';
  const text = consequenceTextOf(fact);
  return { key, code, id, node: reporterOf(fact), module, severity, text, sinceWallMs };
}

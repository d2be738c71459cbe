/** The text of `holdfast trace`: a section for each server, and then the conclusion. */
import { isIPv4 } from 'node:net';
import type { Capture, ServerTrace, TracedFlow, TraceReport } from '../contract/trace.ts';
import { isClusterFlow } from '../trace/conclusion.ts';
import { usesXdp } from '../trace/fate.ts';
import { decisionText, groupBy, shortList, serviceText } from '../trace/words.ts';
import { plural, table } from './format.ts';

const rowsMax = 8;

const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b, 0);

function countsText(counts: readonly (readonly [text: string, count: number])[]): string {
  return groupBy(counts, ([text]) => text)
    .map((group) => `${sum(group.map(([, count]) => count))} ${group[0][0]}`)
    .join(', ');
}

/** Replaces the address or MAC address of a server with its name. */
const nameOf = (addr: string, { servers }: TraceReport): string =>
  servers.find(({ mac, tunnelMac, addrs }) => [mac, tunnelMac, ...addrs].includes(addr))?.node ??
  addr;

function row(flows: readonly [TracedFlow, ...TracedFlow[]], report: TraceReport): string[] {
  const [first] = flows;
  const decisions = flows.flatMap(({ decisions: counts, forwardedTo: to }) =>
    Object.entries(counts).map(([reason, count]) => {
      const where =
        to !== null && reason.startsWith('forwarded_') ? ` to ${nameOf(to, report)}` : '';
      return [decisionText(reason) + where, count] as const;
    }),
  );
  const refusals = sum(flows.map(({ left }) => left.refusals));
  const sent = sum(flows.map(({ left }) => left.packets));
  return [
    (first.isOutgoing ? 'to ' : '') + nameOf(first.peer, report),
    serviceText(first),
    String(sum(flows.map(({ arrived }) => arrived.packets))),
    countsText(decisions) || '-',
    refusals > 0 ? `${sent} (${plural(refusals, 'refusal')})` : String(sent),
  ];
}

function flowTable(title: string, flows: readonly TracedFlow[], report: TraceReport): string {
  const size = (group: readonly TracedFlow[]): number =>
    sum(group.map(({ arrived, left }) => arrived.packets + left.packets));
  const groups = groupBy(flows, (flow) => `${flow.isOutgoing} ${flow.peer} ${serviceText(flow)}`);
  const rows = groups
    .sort((a, b) => size(b) - size(a))
    .slice(0, rowsMax)
    .map((group) => row(group, report));
  const more = groups.length - rows.length;
  const text = table([title, 'SERVICE', 'ARRIVED', 'FILTER', 'SENT'], rows, false, '  ');
  return more > 0 ? `${text}  and ${more} more, which --json lists\n` : text;
}

function neighbourLine({ askers, answers }: Capture, report: TraceReport): string {
  const asked = shortList(
    askers.map((addr) => nameOf(addr, report)),
    4,
  );
  const answered = answers.map(({ node, fromMac, mac }) => {
    const who = node ?? `the stranger ${fromMac}`;
    return mac === fromMac ? who : `${who} (with ${mac})`;
  });
  const parts = [
    asked === '' ? 'no question seen' : `asked by ${asked}`,
    answered.length === 0 ? 'no answer seen' : `answered by ${answered.join(', ')}`,
  ];
  return `  ${isIPv4(report.addr) ? 'ARP' : 'neighbour discovery'}: ${parts.join('; ')}\n`;
}

function serverText(server: ServerTrace, report: TraceReport): string {
  const { node, device, mac, module, capture } = server;
  const has = server.hasAddress ? 'has' : 'does not have';
  const head = `${node} (${device}, ${mac}) ${has} the address of ${module}\n`;
  if (capture === null) return `${head}  no link\n`;
  const own = capture.flows.filter((flow) => isClusterFlow(flow, report));
  const clients = capture.flows.filter((flow) => !isClusterFlow(flow, report));
  const counted = countsText(
    Object.entries(server.counters).map(([reason, count]) => [decisionText(reason), count]),
  );
  const needsCounters = usesXdp(server) || capture.replayError !== null;
  return [
    head,
    flowTable('CLIENT', clients, report) || `  nothing seen from ${report.client ?? 'clients'}\n`,
    flowTable('CLUSTER', own, report),
    neighbourLine(capture, report),
    needsCounters ? `  the filter's counters for all of ${device}: ${counted || 'none'}\n` : '',
  ].join('');
}

export function traceText(report: TraceReport): string {
  const lines = report.findings.map(({ level, code, message, hint }, at, all) => {
    const isGood = level === 'answered';
    const hasHint = all[at + 1]?.hint !== hint && (!isGood || report.outcome === 'answered');
    const label = isGood ? 'ok' : `${level}[${code}]`;
    return `  ${label}: ${message}\n${hasHint ? `    ${hint}\n` : ''}`;
  });
  const sections = report.servers.map((server) => serverText(server, report));
  return [...sections, `Conclusion\n${lines.join('')}`].join('\n');
}

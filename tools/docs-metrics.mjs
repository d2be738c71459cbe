/**
 * Writes docs/reference/metrics.md, for tools/docs.mjs. The agent names a metric and its help text only where it
 * writes a sample, so this reads those calls from the source. The tests compare the page with what real agents serve.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

// TypeScript 7 has no interface for programs, so this uses the earlier version that the generator of schemas brings.
const ts = createRequire(import.meta.resolve('ts-json-schema-generator'))('typescript');

const source = fileURLToPath(new URL('../src', import.meta.url));

/** A metric belongs to the last section whose pattern matches its name. */
const sections = [
  ['Agent', /./],
  ['Modules', /^holdfast_(module|takeover|last_takeover|farm|float|mirror)/],
  ['Replication', /^holdfast_replica_/],
  ['Backups', /^holdfast_backup_/],
  ['Network', /^holdfast_(peer|heartbeat|filter)_/],
];

function callsIn(node, found = []) {
  if (ts.isCallExpression(node)) found.push(node);
  ts.forEachChild(node, (child) => void callsIn(child, found));
  return found;
}

/** Returns the metrics that the calls of `page.gauge`, `page.counter` and `page.histogram` in one file write. */
function metricsIn(file, checker) {
  const textOf = (node) => {
    const { value } = checker.getTypeAtLocation(node);
    if (typeof value !== 'string')
      throw new Error(`${file.fileName}: ${node.getText()} is not a constant text`);
    return value;
  };
  const keysOf = (node) => (node ? checker.getTypeAtLocation(node).getProperties() : []);
  const calls = callsIn(file);
  return calls.flatMap((call) => {
    const type = /^page\.(gauge|counter|histogram)$/.exec(call.expression.getText())?.[1];
    if (type === undefined) return [];
    const [name, help, , labels] = call.arguments;
    if (!ts.isTemplateExpression(name))
      return [{ name: textOf(name), type, help: textOf(help), labels: keysOf(labels) }];
    // This call is in a local function that completes the name. Its callers pass their arguments in the same order.
    const helper = checker.getSymbolAtLocation(
      ts.findAncestor(call, ts.isArrowFunction).parent.name,
    );
    return calls
      .filter(({ expression }) => checker.getSymbolAtLocation(expression) === helper)
      .map(({ arguments: [part, text, , more] }) => ({
        name: name.head.text + textOf(part) + name.templateSpans[0].literal.text,
        type,
        help: textOf(text),
        labels: [...keysOf(labels), ...keysOf(more)],
      }));
  });
}

export function metricReference(note) {
  const paths = readdirSync(source, { recursive: true })
    .map((path) => join(source, path))
    .filter((path) => path.endsWith('.ts') && readFileSync(path, 'utf8').includes('MetricsPage'))
    .toSorted();
  const program = ts.createProgram(paths, { noResolve: true, noLib: true, types: [] });
  const checker = program.getTypeChecker();
  const all = paths.flatMap((path) => metricsIn(program.getSourceFile(path), checker));
  const metrics = [...new Map(all.map((metric) => [metric.name, metric])).values()];
  const lines = [
    note,
    '# Metrics',
    '',
    'Every agent serves these metrics to [Prometheus](../operate/prometheus.md), except those that do not apply to its modules and roles.',
    'Counters begin at 0 when the process that keeps them starts.',
    '',
  ];
  for (const section of sections) {
    lines.push(`## ${section[0]}`, '', '| metric | type | labels | meaning |', '|---|---|---|---|');
    for (const { name, type, labels, help } of metrics) {
      if (sections.findLast(([, pattern]) => pattern.test(name)) !== section) continue;
      const keys = labels.map((label) => `\`${label.name}\``).join(', ');
      lines.push(`| \`${name}\` | ${type} | ${keys} | ${help} |`);
    }
    lines.push('');
  }
  return lines.join('\n');
}

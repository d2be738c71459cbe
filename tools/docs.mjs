// `node tools/docs.mjs`, after `npm run build`: writes
// docs/reference/{cluster.xml,userconfig.xml,errors,refusals,alerts,api-routes,faults,metrics,performance}.md from the
// annotations of the schemas, the error registry, the routes, the fault table and the results of the
// benchmarks, bench/results.md and a chart from those results, and schema/answers.json from the types of the API.
// A test checks that the files are up to date.
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { mibText } from '../dist/src/alerts/channels/mib.js';
import { configFiles, occurrence } from '../dist/src/cli/manual/file-texts.js';
import { errorRegistry } from '../dist/src/errors.js';
import { refusalErrors } from '../dist/src/errors/refusal.js';
import { schemaOf } from '../dist/src/config/schema.js';
import { failoverChart } from '../dist/bench/report/failover-chart.js';
import { performanceText } from '../dist/bench/report/performance.js';
import { resultsText } from '../dist/bench/report/targets.js';
import { parseResults } from '../dist/bench/suite/form.js';
import { alertReference } from './docs-alerts.mjs';
import { answerSchemas } from './docs-answers.mjs';
import { faultReference } from './docs-faults.mjs';
import { routeReference } from './docs-routes.mjs';
import { metricReference } from './docs-metrics.mjs';

const root = new URL('../', import.meta.url);
const note = '<!-- Written by tools/docs.mjs; change the source, not this file. -->';

const durations = `Write a time as a whole number with a unit: d, h, m, s or ms. Without a unit, the number is in the unit of the
attribute, as in SafeKit. A smaller unit is refused; the column "values" lists the units that an attribute accepts. With
\`xsi:noNamespaceSchemaLocation\` on the root element, an editor can complete elements and attributes from the schema.`;

/**
 * Escapes a cell of a Markdown table. In code between backticks, only the vertical bar needs it.
 */
function cell(text) {
  return text
    .split('`')
    .map((part, index) =>
      index % 2 === 1 ? part : part.replaceAll('<', '&lt;').replaceAll('>', '&gt;'),
    )
    .join('`')
    .replaceAll('|', '\\|');
}

function attributeRow(attribute) {
  const values =
    attribute.values.length > 0
      ? attribute.values.map((v) => `\`${v}\``).join(', ')
      : cell(attribute.wanted);
  const preset = attribute.required
    ? 'required'
    : attribute.preset === null
      ? ''
      : `\`${cell(attribute.preset)}\``;
  return `| \`${attribute.name}\` | ${values} | ${preset} | ${cell(attribute.text)} |`;
}

function elementSections(rule, path) {
  const here = [...path, rule.name];
  const heading = here.map((name) => `&lt;${name}&gt;`).join(' ');
  const lines = [`### ${heading}`, ''];
  lines.push(`${path.length === 0 ? '' : `${occurrence(rule)} `}${cell(rule.text)}`, '');
  if (rule.attributes.size > 0) {
    lines.push('| attribute | values | default | meaning |', '|---|---|---|---|');
    for (const attribute of rule.attributes.values()) lines.push(attributeRow(attribute));
    lines.push('');
  }
  for (const child of rule.children.values()) lines.push(...elementSections(child, here));
  return lines;
}

function fileReference({ schema: name, where, example }) {
  const schema = schemaOf(name);
  return [
    note,
    `# ${name}.xml`,
    '',
    schema.text,
    '',
    `${where} Schema: \`schema/${name}.xsd\`.`,
    '',
    '```xml',
    example,
    '```',
    '',
    durations,
    '',
    '## Elements',
    '',
    ...elementSections(schema.root, []),
  ].join('\n');
}

const refusals = Object.keys(refusalErrors).toSorted();

function errorReference() {
  const areas = new Map();
  for (const code of Object.keys(errorRegistry).toSorted()) {
    if (code in refusalErrors) continue;
    const area = code.split('-').slice(0, 2).join('-');
    areas.set(area, [...(areas.get(area) ?? []), code]);
  }
  const lines = [note, '# Errors', ''];
  lines.push(
    'Every error of Holdfast has a code. Words in braces are placeholders.',
    `[Refusals](refusals.md) lists the codes from ${refusals[0]} to ${refusals.at(-1)}, with which a mirror explains its state.`,
    '',
  );
  for (const [area, codes] of areas) {
    lines.push(`## ${area}`, '', '| code | error | what to do |', '|---|---|---|');
    for (const code of codes) {
      const { sentence, hint } = errorRegistry[code];
      lines.push(`| ${code} | ${cell(sentence)} | ${cell(hint)} |`);
    }
    lines.push('');
  }
  return lines.join('\n');
}

const refusalGroups = [
  [101, 'A secondary that does not take over'],
  [110, 'A server that waits instead of becoming primary'],
  [130, 'Orders that are not carried out'],
  [140, 'Conditions while a module runs'],
  [160, 'Why the service ended or did not start'],
];

const numberOf = (code) => Number(code.slice(-3));

function refusalReference() {
  const lines = [note, '# Refusals', ''];
  lines.push(
    'Holdfast always reports why it refuses something. For an automatic mirror, `holdfast why` shows the reason with its code and the next step;',
    '`holdfast status` and the event journal (`holdfast events`) show it as well. A refused command reports its reason at once. Words in braces are',
    'placeholders. [How a mirror works](../concepts/mirror.md) explains the states, and [Errors](errors.md) lists all other codes, including those of other refused commands.',
    '',
  );
  for (const [index, [first, title]] of refusalGroups.entries()) {
    const next = refusalGroups[index + 1]?.[0] ?? Number.POSITIVE_INFINITY;
    const own = refusals.filter((code) => numberOf(code) >= first && numberOf(code) < next);
    lines.push(`## ${title}`, '', ...refusalTable(own));
  }
  return lines.join('\n');
}

function refusalTable(codes) {
  const rows = codes.map((code) => {
    const { sentence, hint } = errorRegistry[code];
    return `| ${code} | ${cell(sentence)} | ${cell(hint)} |`;
  });
  return ['| code | message | next step |', '|---|---|---|', ...rows, ''];
}

/** Reads the results that `npm run bench -- all --docs` stored. */
function measured() {
  return parseResults(readFileSync(new URL('docs/reference/performance.json', root), 'utf8'));
}

/** Returns the generated files: a map from the path in the repository to the text. */
export function renderDocs() {
  return new Map([
    ...configFiles.map((file) => [`docs/reference/${file.schema}.xml.md`, fileReference(file)]),
    ['docs/reference/errors.md', errorReference()],
    ['docs/reference/refusals.md', refusalReference()],
    ['docs/reference/alerts.md', alertReference(note)],
    ['docs/reference/api-routes.md', routeReference(note)],
    ['docs/reference/faults.md', faultReference(note)],
    ['docs/reference/metrics.md', metricReference(note)],
    ['packaging/HOLDFAST-MIB.txt', mibText()],
    ['schema/answers.json', answerSchemas()],
    ['docs/reference/performance.md', performanceText(measured(), note)],
    ['docs/reference/failover.svg', failoverChart(measured(), note)],
    ['bench/results.md', resultsText(measured(), note)],
  ]);
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  for (const [path, text] of renderDocs()) {
    const file = fileURLToPath(new URL(path, root));
    let before = null;
    try {
      before = readFileSync(file, 'utf8');
    } catch {
      // The file does not exist the first time.
    }
    if (before !== text) {
      writeFileSync(file, text);
      process.stdout.write(`wrote ${path}\n`);
    }
  }
}

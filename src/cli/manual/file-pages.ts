/** The manual pages of section 5, from the schemas of the two configuration files. */
import { type AttributeRule, type ElementRule, schemaOf } from '../../config/schema.ts';
import { configFiles, occurrence } from './file-texts.ts';
import {
  bold,
  type Edition,
  entry,
  example,
  page,
  paragraph,
  prose,
  section,
  seeAlso,
  subsection,
} from './roff.ts';

const durations =
  'Write a time as a whole number with a unit: d, h, m, s or ms. Without a unit, the number is in the unit of the attribute. A smaller unit is refused.';

function attributeEntry({ name, values, wanted, required, preset, text }: AttributeRule): string {
  const allowed = values.length > 0 ? values.map((one) => `\`${one}\``).join(', ') : wanted;
  const unset = preset === null || preset === '' ? '' : ` Default: \`${preset}\`.`;
  const facts = `Values: ${allowed}.${required ? ' Required.' : unset}`;
  return text === ''
    ? entry(bold(name), facts)
    : `${entry(bold(name), text)}\n.br\n${prose(facts)}`;
}

function elementSections(rule: ElementRule, above: readonly string[]): readonly string[] {
  const path = [...above, `<${rule.name}>`];
  return [
    subsection(path.join(' ')),
    paragraph(above.length === 0 ? rule.text : `${occurrence(rule)} ${rule.text}`),
    ...[...rule.attributes.values()].map(attributeEntry),
    ...[...rule.children.values()].flatMap((child) => elementSections(child, path)),
  ];
}

/** Returns the pages by the names of their files. */
export function filePages(edition: Edition): Map<string, string> {
  const pages = configFiles.map((file) => {
    const schema = schemaOf(file.schema);
    const name = `${file.schema}.xml`;
    const others = configFiles.filter((one) => one !== file).map((one) => `${one.schema}.xml(5)`);
    const text = page({ name, part: 5, summary: file.summary }, edition, [
      section('DESCRIPTION'),
      paragraph(schema.text),
      paragraph(file.where),
      paragraph(durations),
      section('EXAMPLE'),
      example(file.example),
      section('ELEMENTS'),
      ...elementSections(schema.root, []),
      seeAlso(['holdfast(1)', ...others]),
    ]);
    return [`${name}.5`, text] as const;
  });
  return new Map(pages);
}

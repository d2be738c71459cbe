/** Routes that help people to write a configuration: ready-made modules, and the documentation of the files. */
import { type ElementRule, schemaOf } from '../../config/schema.ts';
import type { Agent } from '../../contract/agent.ts';
import type { SchemaElement } from '../../contract/answers/configuration.ts';
import { templates } from '../../cluster/modules/forms.ts';
import { json, type Route } from '../route.ts';

export function templateRoutes(agent: Pick<Agent, 'cluster'>): Route[] {
  return [
    {
      method: 'GET',
      path: '/templates',
      role: 'monitor',
      summary: 'The ready-made modules, with their descriptions and forms',
      answer: 'Template[]',
      handle: async () => json(await templates(agent.cluster().config)),
    },
    {
      method: 'GET',
      path: '/schema/userconfig',
      role: 'monitor',
      summary: 'The elements and attributes of userconfig.xml, with their documentation',
      answer: 'SchemaElement',
      handle: () => json(elementOf(schemaOf('userconfig').root)),
    },
  ];
}

function elementOf(rule: ElementRule): SchemaElement {
  const { name, text, min, max } = rule;
  return {
    name,
    text,
    min,
    max: Number.isFinite(max) ? max : null,
    attributes: Array.from(rule.attributes.values(), ({ type: _type, ...attribute }) => attribute),
    children: Array.from(rule.children.values(), elementOf),
  };
}

/** Routes for the files of a module: its package and its configuration. */
import * as z from 'zod';
import { withArrival } from '../../config/arrival-option.ts';
import type { Amendment } from '../../contract/module-update.ts';
import type { Agent } from '../../contract/agent.ts';
import { always, differing, withChanged } from '../changed.ts';
import { fillForm, formerConfiguration, moduleConfiguration } from '../../cluster/modules/forms.ts';
import { Empty, json, maxArchiveBytes, name, of, type Route, route, xml } from '../route.ts';

const ConfigBody = z.strictObject({ xml: xml.nullable() });
const ReviewBody = ConfigBody.extend({ isDraft: z.boolean().default(false) });
const PrerequisitesBody = z.strictObject({
  template: name.nullable().default(null),
  xml: xml.nullable().default(null),
  doIt: z.boolean().default(false),
  trial: z
    .strictObject({ notifiers: z.array(z.string().max(8192)).max(256) })
    .optional()
    .describe('examines the scripts of floating addresses instead, and runs their checks once'),
});
const PackageQuery = z.strictObject({
  replace: z
    .enum(['true', 'false'])
    .default('false')
    .describe('`true` replaces an installed module of this name'),
});

const FormBody = z.strictObject({
  xml,
  values: z.record(z.string().max(256), z.string().max(4096)).default({}),
  arrival: z.string().max(4096).optional().describe('how clients arrive, as for `--arrival`'),
});

type FindAmendment = (module: string) => Promise<Amendment | undefined>;

export function configurationRoutes(agent: Agent, amendment?: FindAmendment): Route[] {
  return [
    {
      method: 'GET',
      path: '/modules/:module/config',
      summary: 'The userconfig.xml of a module as text and as a form, with a list of its versions',
      answer: 'ModuleConfiguration',
      handle: async ({ params }) => json(await moduleConfiguration(agent, of(params))),
    },
    {
      method: 'GET',
      path: '/modules/:module/config/versions/:id',
      summary: 'A configuration of the module that was in force before',
      answer: 'FormerText',
      handle: async ({ params }) =>
        json(await formerConfiguration(agent, of(params), params['id'] ?? '')),
    },
    route({
      method: 'POST',
      path: '/modules/:module/config/form',
      summary:
        'Writes values into the macros of a userconfig.xml, and returns it with the errors of each value; changes nothing, and the module need not exist',
      answer: 'FilledForm',
      body: FormBody,
      audit: 'never',
      handle: async ({ params, body: { xml, values, arrival } }) =>
        json(await fillForm(agent, of(params), withArrival(xml, arrival), values)),
    }),
    ...packageRoutes(agent, amendment),
    route({
      method: 'POST',
      path: '/modules/:module/config/check',
      summary: 'Checks a userconfig.xml (the installed one if xml is null) without applying it',
      answer: 'ErrorRecord[]',
      body: ConfigBody,
      audit: 'never',
      handle: async ({ params, body: { xml } }) =>
        json((await agent.reviewConfig(of(params), xml)).errors),
    }),
    route({
      method: 'POST',
      path: '/modules/:module/config/review',
      summary: 'The same, and returns warnings as well; isDraft: the module need not be installed',
      answer: 'ConfigReview',
      body: ReviewBody,
      audit: 'never',
      handle: async ({ params, body: { xml, isDraft } }) =>
        json(
          await (isDraft
            ? agent.reviewConfig(of(params), xml, true)
            : agent.reviewConfig(of(params), xml)),
        ),
    }),
    route({
      method: 'POST',
      path: '/modules/:module/prerequisites',
      summary:
        'What a module needs on this server before its first start; doIt: creates missing directories',
      answer: 'Prepared',
      body: PrerequisitesBody,
      shown: ['doIt'],
      handle: async ({ params, body: { doIt, ...draft } }) =>
        json(await agent.prerequisites(of(params), draft, doIt)),
    }),
    route({
      method: 'PUT',
      path: '/modules/:module/config',
      summary: 'Checks and applies a userconfig.xml (the installed one if xml is null)',
      answer: 'ChangedModule',
      body: ConfigBody,
      handle: async ({ params, body: { xml } }) => {
        const order = () => agent.applyConfig(of(params), xml);
        const judge = differing((status) => status?.signature);
        return json(await withChanged(agent, of(params), order, judge));
      },
    }),
  ];
}

function packageRoutes(agent: Agent, amendment?: FindAmendment): Route[] {
  const update = async (module: string, isDryRun: boolean) =>
    json(await agent.updateModule(module, isDryRun, await amendment?.(module)));
  return [
    {
      method: 'GET',
      path: '/modules/:module/package',
      summary: 'The module as a .safe archive',
      answer: 'archive',
      handle: async ({ params }) => ({
        body: await agent.packageModule(of(params)),
        type: 'application/octet-stream',
      }),
    },
    route({
      method: 'PUT',
      path: '/modules/:module/package',
      summary: 'Installs a .safe archive as this module',
      answer: 'ChangedModule',
      query: PackageQuery,
      archive: true,
      limit: maxArchiveBytes,
      handle: async ({ params, query: { replace }, archive }) => {
        const order = () => agent.installModule(of(params), archive, replace === 'true');
        return json(await withChanged(agent, of(params), order, always));
      },
    }),
    {
      method: 'GET',
      path: '/modules/:module/update',
      summary: 'What an update of the module from its template would change',
      answer: 'ModuleUpdate',
      handle: ({ params }) => update(of(params), true),
    },
    route({
      method: 'POST',
      path: '/modules/:module/update',
      summary: 'Updates the module from its template without stopping it; changes of the user stay',
      answer: 'ModuleUpdate',
      body: Empty,
      handle: ({ params }) => update(of(params), false),
    }),
    {
      method: 'DELETE',
      path: '/modules/:module',
      summary: 'Removes a stopped module',
      answer: 'null',
      handle: async ({ params }) => {
        await agent.uninstallModule(of(params));
        return json(null);
      },
    },
  ];
}

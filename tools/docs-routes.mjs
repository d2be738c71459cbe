// Writes docs/reference/api-routes.md from the table of routes, for tools/docs.mjs.
import { specialRoutes } from '../dist/src/api/openapi.js';
import { routes } from '../dist/src/api/routes.js';

/** Stands in for the agent's services, which the routes use only when they answer a request. */
const noServices = new Proxy({}, { get: () => noServices });

/** The server answers these paths itself, so the table of routes lacks them. */
const otherRows = [
  '| any | /api/v1/nodes/NODE/… | as there | The same below /api/v1, carried out by another node, which does not forward it again |',
  '| GET | /metrics | monitor | Metrics in the text format of Prometheus |',
  '| GET | /var/modules/MODULE/ready.txt | anybody | For load balancers: 200 with `Ready` while the module is Ready and this server [should get new clients](../operate/balancers.md#the-health-port), else 404. ' +
    "With `?running`, and for Holdfast's own checks (`User-Agent: holdfast-check`), it is enough to be Ready and not `SECOND`. |",
];

function callerOf(route) {
  if (route.console === true) return 'console';
  if (route.open === true) return 'anybody';
  const { role = 'admin', roleFor } = route;
  return roleFor === undefined ? role : `${role}, in some cases admin`;
}

function row(route) {
  const path = route.path.replace(/:(\w+)/g, (_all, name) => name.toUpperCase());
  return `| ${route.method} | /api/v1${path} | ${callerOf(route)} | ${route.summary} |`;
}

export function routeReference(note) {
  return [
    note,
    '# API routes',
    '',
    '[The API](api.md) explains how to call these routes, and what the roles mean.',
    '',
    '## Routes',
    '',
    '| method | path | role | what |',
    '|---|---|---|---|',
    ...[...routes(noServices), ...specialRoutes].map(row),
    ...otherRows,
    '',
  ].join('\n');
}

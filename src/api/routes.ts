/**
 * The routes below /api/v1, in one table from which the server, the checks and the OpenAPI description are
 * generated.
 */
import type { Route, RouteContext } from './route.ts';
import { alertRoutes } from './routes/alerts.ts';
import { backupRoutes } from './routes/backup.ts';
import { restoreRoutes } from './routes/backup-restore.ts';
import { clusterRoutes } from './routes/cluster.ts';
import { consoleRoutes } from './routes/console.ts';
import { doctorRoutes } from './routes/doctor.ts';
import { traceRoutes } from './routes/trace.ts';
import { historyRoutes } from './routes/history.ts';
import { moduleRoutes } from './routes/module.ts';
import { nodeRoutes } from './routes/node.ts';
import { overviewRoutes } from './routes/overview.ts';
import { drillRoutes, evacuationRoutes } from './routes/planned-work.ts';
import { templateRoutes } from './routes/templates.ts';
import { peopleRoutes } from './routes/users.ts';
import { protectRoutes } from './routes/protect.ts';
import { syncRoutes } from './routes/sync.ts';
import { protectionRoutes } from './routes/protection.ts';
import { readerRoutes } from './routes/readers.ts';
import { successionRoutes } from './routes/agent-replacement.ts';
import { keyRoutes } from './routes/keys.ts';
import { serverRoutes } from './routes/servers.ts';
import { togetherRoutes } from './routes/cluster-modules.ts';
import { upgradeRoutes } from './routes/upgrade.ts';
import { watchRoutes } from './routes/watch.ts';

/** Returns all routes except the node proxy and the event streams, which are handled separately. */
export function routes(context: RouteContext): Route[] {
  return [
    ...nodeRoutes(context),
    ...successionRoutes(context),
    ...moduleRoutes(context),
    ...protectionRoutes(context),
    ...protectRoutes(context),
    ...syncRoutes(context),
    ...watchRoutes(context),
    ...clusterRoutes(context),
    ...serverRoutes(context),
    ...keyRoutes(context),
    ...readerRoutes(context),
    ...overviewRoutes(context),
    ...templateRoutes(context.agent),
    ...peopleRoutes(context),
    ...consoleRoutes(context),
    ...togetherRoutes(context),
    ...historyRoutes(context),
    ...alertRoutes(context),
    ...drillRoutes(context),
    ...backupRoutes(context),
    ...restoreRoutes(context),
    ...evacuationRoutes(context),
    ...doctorRoutes(context),
    ...traceRoutes(context),
    ...upgradeRoutes(context),
  ];
}

/** @deprecated Import from ./routes/node.ts. */
export { EventsQuery, StreamQuery } from './routes/node.ts';

/** @deprecated Import from ./route.ts. */
export { maxArchiveBytes, maxJsonBytes, metricsType } from './route.ts';

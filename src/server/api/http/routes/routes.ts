import type { Logger } from '../../../../runtime/logger.ts';
import type { ActivityHistory } from '../../metrics/activity-history.ts';
import type { Metrics } from '../../metrics/metrics.ts';
import type { EngineService } from '../../request/engine.ts';
import type { JoinError } from '../../request/reject-until-joined.ts';
import type { Route } from '../core/route.ts';
import { contractRoutes } from './contract-routes.ts';
import { dashboardRoutes } from './dashboard-routes.ts';
import { keyRoutes } from './key-routes.ts';
import { monitoringRoutes } from './monitoring-routes.ts';
import { openapiRoute } from './openapi.ts';
import { putGetDeleteRoutes } from './put-get-delete-routes.ts';
import { rangeRoutes } from './range-routes.ts';
import { reflectionRoutes } from './reflection-routes.ts';

interface RouteComponents {
  readonly engine: EngineService;
  readonly joinError: JoinError;
  readonly logger: Logger;
  readonly metrics: Pick<Metrics, 'text'> & {
    readonly activity: Pick<ActivityHistory, 'samplesAfter'>;
  };
}

/** All HTTP routes of a node. */
export function httpRoutes({
  engine,
  joinError,
  logger,
  metrics,
}: RouteComponents): readonly Route[] {
  const { handlers } = engine;
  const routes = [
    ...keyRoutes(handlers),
    ...rangeRoutes({ handlers, logger }),
    ...contractRoutes({ handlers, logger }),
    ...putGetDeleteRoutes(handlers),
    ...monitoringRoutes(engine, joinError, metrics),
  ];
  return [
    ...routes,
    openapiRoute(routes),
    ...reflectionRoutes(logger),
    ...dashboardRoutes({ engine, activity: metrics.activity }),
  ];
}

import { QuorateError } from '../../../../base/quorate-error.ts';
import type { Metrics } from '../../metrics/metrics.ts';
import type { EngineService } from '../../request/engine.ts';
import type { JoinError } from '../../request/reject-until-joined.ts';
import { errorResponse } from '../core/errors.ts';
import { booleanIn, levelIn } from '../core/query.ts';
import type { Route } from '../core/route.ts';

/** The Prometheus endpoint, and liveness and readiness probes, which accept any host name. */
export function monitoringRoutes(
  engine: Pick<EngineService, 'health' | 'unavailability' | 'relativeUnavailability'>,
  joinError: JoinError,
  metrics: Pick<Metrics, 'text'>,
): readonly Route[] {
  const probe = {
    method: 'GET',
    isProbe: true,
    isPublic: true,
    responses: { 200: 'The check passed.' },
  } as const;
  const okResponse = { status: 200, headers: { 'content-type': 'text/plain' }, body: 'ok\n' };
  return [
    {
      ...probe,
      path: '/healthz',
      summary: 'whether the process is alive',
      handle: () => okResponse,
    },
    {
      ...probe,
      path: '/readyz',
      summary:
        'whether the node accepts requests; with ?consistency=, for every key at that level; with &relative=true, as well as its peers do',
      handle: ({ query }) => {
        const isRelative = booleanIn(query, 'relative');
        const level = isRelative || query.has('consistency') ? levelIn(query) : undefined;
        const error = engine.health.isReady
          ? level &&
            (isRelative ? engine.relativeUnavailability(level) : engine.unavailability(level))
          : (joinError() ?? new QuorateError('NODE_NOT_READY'));
        return error === undefined ? okResponse : { ...errorResponse(error), status: 503 };
      },
    },
    {
      method: 'GET',
      path: '/metrics',
      summary: 'Prometheus metrics',
      responses: { 200: 'All metrics in the Prometheus text format.' },
      handle: async () => {
        const headers = { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' };
        return { status: 200, headers, body: await metrics.text() };
      },
    },
  ];
}

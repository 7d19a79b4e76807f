import { QuorateError } from '../../../../base/quorate-error.ts';
import type { EngineService } from '../../request/engine.ts';
import type { JoinError } from '../../request/reject-until-joined.ts';
import { errorResponse } from '../core/errors.ts';
import { booleanIn, levelIn } from '../core/query.ts';
import type { Route } from '../core/route.ts';

/** Liveness and readiness probes. Supervisors and load balancers may use any host name. */
export function healthRoutes(
  engine: Pick<EngineService, 'health' | 'unavailability' | 'relativeUnavailability'>,
  joinError: JoinError,
): readonly Route[] {
  const shared = {
    method: 'GET',
    isProbe: true,
    isPublic: true,
    answers: { 200: 'The check passed.' },
  } as const;
  const okResponse = { status: 200, headers: { 'content-type': 'text/plain' }, body: 'ok\n' };
  return [
    {
      ...shared,
      path: '/healthz',
      summary: 'whether the process is alive',
      handle: () => okResponse,
    },
    {
      ...shared,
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
  ];
}

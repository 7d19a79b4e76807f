import { QuorateError } from '../../../../base/quorate-error.ts';
import type { EngineService } from '../../request/engine.ts';
import { errorResponse } from '../core/errors.ts';
import { levelIn } from '../core/query.ts';
import type { Route } from '../core/route.ts';

/** Probes of supervisors and load balancers, which reach a node by any name. */
export function healthRoutes(
  engine: Pick<EngineService, 'health' | 'unavailability'>,
): readonly Route[] {
  const shared = {
    method: 'GET',
    isForAnyHost: true,
    isPublic: true,
    answers: { 200: 'It is.' },
  } as const;
  const isFine = { status: 200, headers: { 'content-type': 'text/plain' }, body: 'ok\n' };
  return [
    {
      ...shared,
      path: '/healthz',
      summary: 'whether the process is alive',
      handle: () => isFine,
    },
    {
      ...shared,
      path: '/readyz',
      summary: 'whether the node takes requests; with ?consistency=, for every key at that level',
      handle: ({ query }) => {
        const level = query.has('consistency') ? levelIn(query) : undefined;
        const error = engine.health.isReady
          ? level && engine.unavailability(level)
          : new QuorateError('NODE_NOT_READY');
        return error === undefined ? isFine : { ...errorResponse(error), status: 503 };
      },
    },
  ];
}

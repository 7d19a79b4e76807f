import type { CallContext } from '../../../../model/request.ts';
import { clusterFromWire } from '../../../../wire/cluster-proto.ts';
import { digestOfAccess } from '../../auth/users-digest.ts';
import type { ActivityHistory } from '../../metrics/activity-history.ts';
import type { EngineService } from '../../request/engine.ts';
import { withoutDialog } from '../core/errors.ts';
import { jsonResponse, type Route } from '../core/route.ts';
import { dashboardState } from './dashboard-state.ts';
import { assetFile, pageFile } from './page-files.ts';

interface DashboardComponents {
  readonly engine: EngineService;
  readonly activity: Pick<ActivityHistory, 'samplesAfter'>;
}

/** The dashboard page, its assets, and the state that it polls every second. */
export function dashboardRoutes({ engine, activity }: DashboardComponents): readonly Route[] {
  const stateAfter = async (timeMs: number, context: CallContext) => {
    const response = await engine.handlers.describeCluster({}, context);
    return dashboardState(clusterFromWire(response), activity.samplesAfter(timeMs));
  };
  return [
    {
      method: 'GET',
      path: '/',
      summary: 'the dashboard, or a one-line health summary outside a browser',
      responses: { 200: 'The page, or a line of text if the client does not accept HTML.' },
      // The page holds no data, and has its own sign-in form.
      unauthenticated: async (response, headers) =>
        headers.accept?.includes('text/html') ? withoutDialog(await pageFile(headers)) : response,
      handle: async ({ headers, context }) => {
        if (headers.accept?.includes('text/html')) return pageFile(headers);
        const { state, effect } = (await stateAfter(0, context)).headline;
        const type = { 'content-type': 'text/plain; charset=utf-8', vary: 'accept' };
        return { status: 200, headers: type, body: `${state}: ${effect}\n` };
      },
    },
    {
      method: 'GET',
      path: '/dashboard/state',
      summary: 'the dashboard state',
      parameters: ['after'],
      responses: {
        200: 'The cluster state, and the activity samples newer than `after` (Unix milliseconds).',
      },
      handle: async ({ query, context, user }) =>
        jsonResponse(200, {
          ...(await stateAfter(Number(query.get('after') ?? 0), context)),
          user: user?.name,
          access: user && digestOfAccess(user),
        }),
    },
    {
      method: 'GET',
      path: '/dashboard/{file}',
      summary: 'the dashboard assets',
      isPublic: true,
      responses: { 200: 'The file.' },
      handle: ({ rest, headers }) => assetFile(rest, headers),
    },
  ];
}

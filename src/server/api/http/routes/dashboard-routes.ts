import type { CallContext } from '../../../../model/request.ts';
import { clusterFromWire } from '../../../../wire/cluster-proto.ts';
import type { ActivityHistory } from '../../metrics/activity-history.ts';
import type { EngineService } from '../../request/engine.ts';
import { jsonResponse, type Route } from '../core/route.ts';
import { dashboardState } from './dashboard-state.ts';
import { assetFile, pageFile, signInPage } from './page-files.ts';

interface DashboardComponents {
  readonly engine: EngineService;
  readonly activity: Pick<ActivityHistory, 'samplesAfter'>;
}

const bearer = { 'www-authenticate': 'Bearer realm="Quorate"' };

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
      unauthenticated: (response, { accept }) =>
        accept?.includes('text/html') ? signInPage(response) : response,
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
      // The page sends this header to avoid the sign-in dialog that a Basic challenge opens.
      unauthenticated: (response, { 'x-requested-with': isScript }) =>
        isScript ? { ...response, headers: { ...response.headers, ...bearer } } : response,
      handle: async ({ query, context, user }) =>
        jsonResponse(200, {
          ...(await stateAfter(Number(query.get('after') ?? 0), context)),
          user,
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

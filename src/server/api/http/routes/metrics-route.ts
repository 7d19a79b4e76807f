import type { Metrics } from '../../metrics/metrics.ts';
import type { Route } from '../core/route.ts';

/** `/metrics`: the Prometheus scrape endpoint. */
export function metricsRoute(metrics: Pick<Metrics, 'text'>): Route {
  return {
    method: 'GET',
    path: '/metrics',
    summary: 'Prometheus metrics',
    answers: { 200: 'All metrics in the Prometheus text format.' },
    handle: async () => {
      const headers = { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' };
      return { status: 200, headers, body: await metrics.text() };
    },
  };
}

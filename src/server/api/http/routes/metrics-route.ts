import type { Metrics } from '../../metrics/metrics.ts';
import type { Route } from '../core/route.ts';

/** `/metrics`: what Prometheus asks for every few seconds. */
export function metricsRoute(metrics: Pick<Metrics, 'text'>): Route {
  return {
    method: 'GET',
    path: '/metrics',
    summary: 'numbers for Prometheus',
    answers: { 200: 'All metrics, in the text format of Prometheus.' },
    handle: async () => {
      const headers = { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' };
      return { status: 200, headers, body: await metrics.text() };
    },
  };
}

import { cliPage } from './cli-page.ts';
import { clientPage } from './client-page.ts';
import { errorsPage } from './errors-page.ts';
import { grpcPage } from './grpc-page.ts';
import { metricsPage } from './metrics-page.ts';

/** The renderer of each generated page, by repository path. */
export const referencePages: Readonly<Record<string, () => string | Promise<string>>> = {
  'docs/reference/cli.md': cliPage,
  'docs/reference/grpc-api.md': grpcPage,
  'docs/reference/client-api.md': clientPage,
  'docs/reference/errors.md': errorsPage,
  'docs/reference/metrics.md': metricsPage,
};

import { type OverloadCause, overloadCauses } from '../../status/recent-refusals.ts';
import type { PrometheusText } from './prometheus-text.ts';

/** Statistics of the API server. */
export interface ApiStats {
  readonly connections: number;
  /** Response quota in use. */
  readonly unreadBytes: number;
  /** Calls rejected because the response quota was exhausted. */
  readonly refused: number;
  /** Refusals at the limits of the API server, including those in worker processes. */
  readonly overloads?: ReadonlyMap<OverloadCause, number>;
  readonly droppedLogLines?: number | undefined;
  /** Expiry of the node's certificate chain; `undefined` without TLS. */
  readonly certificateExpiryMs: number | undefined;
  readonly certificateRenewalMs: number | undefined;
}

/** Writes the connection, response quota, log and certificate metrics. */
export function writeApiStats(text: PrometheusText, stats: ApiStats): void {
  text.gauge('quorate_connections', 'Open client connections.', [[stats.connections]]);
  text.gauge(
    'quorate_unread_answer_bytes',
    'Memory held by responses that clients have not read.',
    [[stats.unreadBytes]],
  );
  text.counter(
    'quorate_refused_answers_total',
    'Calls rejected because unread responses exhausted the response memory quota.',
    [[stats.refused]],
  );
  text.counter(
    'quorate_overload_refusals_total',
    'Calls and connections refused at a limit of the API server, including in worker processes.',
    overloadCauses.map((cause) => [stats.overloads?.get(cause) ?? 0, { cause }]),
  );
  text.counter(
    'quorate_log_lines_dropped_total',
    'Log lines, including audit events, dropped because stderr did not accept them in time.',
    [[stats.droppedLogLines ?? 0]],
  );
  const { certificateExpiryMs, certificateRenewalMs } = stats;
  text.gauge(
    'quorate_certificate_renewal_timestamp_seconds',
    'When renewal of the certificate or its CA becomes overdue.',
    [[certificateRenewalMs && certificateRenewalMs / 1_000]],
  );
  text.gauge(
    'quorate_certificate_end_timestamp_seconds',
    'When the certificate or its CA expires.',
    [[certificateExpiryMs && certificateExpiryMs / 1_000]],
  );
}

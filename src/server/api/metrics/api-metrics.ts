import type { PrometheusText } from './prometheus-text.ts';

/** What the door knows of its clients. */
export interface ApiStats {
  readonly connections: number;
  /** Answers that clients have not taken yet. */
  readonly unreadBytes: number;
  /** Calls that were refused since there was no room for their answers. */
  readonly refused: number;
  /** When the certificate of the node runs out; `undefined` if it has none. */
  readonly certificateEndMs: number | undefined;
  readonly certificateRenewalMs: number | undefined;
}

/** The clients that are connected, and those that do not read. */
export function writeDoor(text: PrometheusText, numbers: ApiStats): void {
  text.gauge('quorate_connections', 'Connections of clients.', [[numbers.connections]]);
  text.gauge('quorate_unread_answer_bytes', 'Answers that clients have not taken yet.', [
    [numbers.unreadBytes],
  ]);
  text.counter(
    'quorate_refused_answers_total',
    'Calls that were refused, because answers that clients do not read took up the room.',
    [[numbers.refused]],
  );
  const { certificateEndMs, certificateRenewalMs } = numbers;
  text.gauge(
    'quorate_certificate_renewal_timestamp_seconds',
    'When renewal of the certificate or its CA becomes overdue.',
    [[certificateRenewalMs && certificateRenewalMs / 1_000]],
  );
  text.gauge('quorate_certificate_end_timestamp_seconds', 'When the certificate runs out.', [
    [certificateEndMs && certificateEndMs / 1_000],
  ]);
}

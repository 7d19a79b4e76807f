import { Latencies, sum } from '../../../base/latencies.ts';
import { statusName } from '../../../wire/error-status.ts';
import { methods } from '../../../wire/schema/methods.ts';
import type { CallCounts, LevelCalls, MethodCalls } from './call-counts.ts';
import type { Labels, PrometheusText, Sample } from './prometheus-text.ts';

/**
 * Writes call metrics twice: under the standard `grpc_server_*` names for existing dashboards and
 * alerts, and under `quorate_*` names with the consistency level and error code.
 */
export function writeCalls(text: PrometheusText, { methods: counted }: CallCounts): void {
  const scope = 'including pipelined and HTTP calls';
  text.counter(
    'grpc_server_started_total',
    `Calls started, ${scope}.`,
    counted.map((calls) => [calls.started, grpcLabels(calls)]),
  );
  text.counter(
    'grpc_server_handled_total',
    `Calls completed, ${scope}.`,
    counted.flatMap(grpcOutcomes),
  );
  text.histogram(
    'grpc_server_handling_seconds',
    'Call latency, from arrival to response.',
    // Skip unused methods: most are administrative, and each histogram takes 20 lines.
    counted
      .filter(({ started }) => started > 0)
      .map((calls) => [latenciesOf(calls), grpcLabels(calls)]),
  );
  text.counter(
    'quorate_requests_total',
    'Calls completed, by consistency level and outcome (OK or the error code).',
    counted.flatMap(outcomes),
  );
  text.counter(
    'quorate_failed_requests_total',
    'Calls that failed with a retryable or internal error.',
    counted.map((calls) => {
      const failed = [...calls.levels.values()].reduce((total, level) => total + level.failed, 0);
      return [failed, { method: nameOf(calls) }];
    }),
  );
  text.histogram(
    'quorate_request_duration_seconds',
    'Call latency by consistency level.',
    counted.flatMap((calls) =>
      [...calls.levels.values()].flatMap(({ level, latencies }) =>
        level === undefined ? [] : [[latencies, { method: nameOf(calls), level }] as const],
      ),
    ),
  );
}

/** The method name without its service, such as `Get`. */
function nameOf({ method }: MethodCalls): string {
  return methods[method].path.split('/')[2] ?? '';
}

function grpcLabels(calls: MethodCalls): Labels {
  const { path, responseStream } = methods[calls.method];
  return {
    grpc_type: responseStream ? 'server_stream' : 'unary',
    grpc_service: path.split('/')[1] ?? '',
    grpc_method: nameOf(calls),
  };
}

function latenciesOf({ levels }: MethodCalls): Latencies {
  return Latencies.together([...levels.values()].map(({ latencies }) => latencies));
}

/** How many calls ended with each gRPC status. */
function grpcOutcomes(calls: MethodCalls): readonly Sample[] {
  const byStatus = new Map([['OK', 0]]);
  const add = (status: string, count: number) =>
    byStatus.set(status, (byStatus.get(status) ?? 0) + count);
  for (const level of calls.levels.values()) {
    add('OK', succeeded(level));
    for (const [code, count] of level.failures) add(statusName(code), count);
  }
  const labels = grpcLabels(calls);
  return [...byStatus].map(([status, count]) => [count, { ...labels, grpc_code: status }]);
}

function outcomes(calls: MethodCalls): readonly Sample[] {
  return [...calls.levels.values()].flatMap((levelCalls) => {
    const { level = '', failures } = levelCalls;
    const all = [['OK', succeeded(levelCalls)] as const, ...failures];
    return all.map(([outcome, count]): Sample => {
      return [count, { method: nameOf(calls), level, outcome }];
    });
  });
}

function succeeded({ latencies, failures }: LevelCalls): number {
  return [...failures.values()].reduce((left, count) => left - count, sum(latencies.counts));
}

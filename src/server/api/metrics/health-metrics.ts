import { consistencyLevels } from '../../../model/consistency-level.ts';
import { type NodeHealth, requestKinds, storageProblems } from '../../../model/node-health.ts';
import type { EngineService } from '../request/engine.ts';
import type { PrometheusText, Sample } from './prometheus-text.ts';

/** Writes the health that status and `/readyz?consistency=` report for this node. */
export function writeHealth(
  text: PrometheusText,
  engine: Pick<EngineService, 'health' | 'unavailability'>,
  health: NodeHealth | undefined,
): void {
  text.gauge(
    'quorate_level_available',
    'Whether this node can serve every key at a consistency level.',
    consistencyLevels.map(
      (level): Sample => [engine.health.isReady && !engine.unavailability(level), { level }],
    ),
  );
  text.gauge(
    'quorate_requests_failing',
    'Whether a kind of request cannot succeed at QUORUM, or failed in the last 10 seconds.',
    requestKinds.map(
      (kind): Sample => [health?.failing.some((each) => each.kind === kind), { kind }],
    ),
  );
  text.gauge(
    'quorate_storage_unhealthy',
    'Whether the disk is stalled or very slow, or the data files were deleted or replaced.',
    storageProblems.map((problem): Sample => [health?.storageProblem === problem, { problem }]),
  );
  text.gauge(
    'quorate_version_clock_lead_seconds',
    'How far new versions are ahead of the wall clock, after clocks were set back.',
    [[health && health.versionLeadMs / 1_000]],
  );
}

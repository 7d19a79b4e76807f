import type { CapacityLimits } from '../../base/capacity-limits.ts';
import type { RingView } from '../../model/ring.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { Random } from '../../runtime/random.ts';
import type { FailingTasks } from '../process/failing-tasks.ts';

/** The dependencies common to all components of a node. */
export interface NodeContext {
  /** The name of the node. */
  readonly node: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly ring: RingView;
  /** The memory limit that scales quotas; without it they have their full size. */
  readonly memoryBytes?: number;
  /** Set only by tests. Without it, the defaults apply. */
  readonly capacity?: CapacityLimits;
  /** Collects the failures of background tasks for status. */
  readonly failingTasks?: FailingTasks;
}

import { reached } from '../../base/rare-paths.ts';
import { firstEpoch, type Ring, type RingKeeper } from '../../model/ring.ts';
import type { LinkSet } from '../peers/link-set.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { withBaseline } from '../ring/ring-change.ts';
import type { RingChanges } from './ring-changes.ts';

interface BaselineRollbackContext extends NodeContext {
  readonly ring: RingKeeper;
  readonly links: Pick<LinkSet, 'capabilities' | 'onLive'>;
  readonly ringChanges: Pick<RingChanges, 'decide'>;
}

/**
 * Keeps all coordinators on one version baseline after a node is rolled back to an older release.
 *
 * - Version 0.1.0 ignores the baseline, so the cluster removes it. That changes the successor of
 *   some versions, which is safe only while conditional writes are paused.
 * - Version 0.2.0 learns the baseline only from a newer ring. The cluster leaves its first epoch,
 *   so that such a node receives the ring whenever it starts without data.
 */
export class BaselineRollback {
  readonly #context: BaselineRollbackContext;
  #running: Promise<void> | undefined;

  constructor(context: BaselineRollbackContext) {
    this.#context = context;
  }

  start(): void {
    this.#context.ring.onChange(() => this.#check());
    this.#context.links.onLive(() => this.#check());
  }

  async stop(): Promise<void> {
    await this.#running;
  }

  #check(): void {
    const { logger, ring, ringChanges } = this.#context;
    const next = this.#nextRing(ring.current);
    if (next === undefined || this.#running !== undefined) return;
    reached('founding: baseline follows a rollback');
    if (next.versionBaseline === 0n) {
      logger.warn(
        'a node runs an older release, so versions and fencing tokens issued after the restored backup may be issued again',
      );
    }
    // A failure means that no majority is connected; the next link that comes up retries.
    this.#running = ringChanges
      .decide((current) => this.#nextRing(current))
      .catch((error: unknown) => {
        logger.warn('removing the version baseline failed', { reason: String(error) });
      })
      .finally(() => {
        this.#running = undefined;
      });
  }

  #nextRing(ring: Ring): Ring | undefined {
    const { capabilities } = this.#context.links;
    if (ring.versionBaseline === 0n) return undefined;
    if (capabilities.anyLacks('version-baseline')) return withBaseline(ring, 0n);
    const needsRing = ring.epoch === firstEpoch && capabilities.anyLacks('founding-baseline');
    return needsRing ? withBaseline(ring, ring.versionBaseline) : undefined;
  }
}

/**
 * Checks the premises of an export of one instant, for each view that a replica keeps:
 *
 * - The replica sent no reply between the opening of the view and its release.
 * - That hold was short, unless the process was paused.
 * - The view opened with no key in doubt, and before any other view of the export was released.
 * - No token has moved since.
 */
import type { AuditedNode } from './audited-node.ts';

const holdMsMax = 500;

interface Hold {
  readonly sinceMs: number;
  readonly pauses: number;
}

interface AuditedView {
  readonly lastMove: number;
  /** Until the first `keep-view` arrives. */
  hold: Hold | undefined;
  /** Why the replica must not keep the view. */
  flaw: string | undefined;
}

export class ViewAudit {
  /** The exports of which a replica has been told to keep its view. */
  readonly #released = new Set<bigint>();

  observe(node: AuditedNode): void {
    const { host, parts } = node;
    const views = new Map<bigint, AuditedView>();
    const holding = new Set<AuditedView>();
    node.onRequest(['open-view'], ({ round }) => (reply) => {
      if (reply.outcome !== 'view' || reply.state !== 'open') return;
      const hold = { sinceMs: host.monotonicMs(), pauses: host.pauses };
      const view: AuditedView = { lastMove: node.ring.lastMove, hold, flaw: undefined };
      if (parts.storage.proposals.doubtedCount > 0) view.flaw = 'opened with a key in doubt';
      if (this.#released.has(round)) view.flaw = 'opened after the instant';
      views.set(round, view);
      holding.add(view);
    });
    node.onReply(({ outcome }) => {
      if (outcome === 'view' || holding.size === 0) return;
      for (const view of holding) view.flaw ??= 'did not hold back its replies';
      holding.clear();
    });
    node.onRequest(['keep-view', 'read-view'], ({ operation, round = 0n }) => {
      const view = views.get(round);
      if (view === undefined) return undefined;
      if (operation === 'keep-view' && view.hold !== undefined) {
        const { sinceMs, pauses } = view.hold;
        if (host.monotonicMs() - sinceMs > holdMsMax && pauses === host.pauses)
          view.flaw ??= `held back its replies for over ${holdMsMax} ms`;
        view.hold = undefined;
        holding.delete(view);
        this.#released.add(round);
      }
      if (node.ring.lastMove !== view.lastMove) view.flaw ??= 'opened before tokens moved';
      const { flaw } = view;
      return (reply) => {
        const isKept =
          reply.outcome === 'view' ? reply.state === 'open' : reply.outcome === 'slice';
        if (isKept && flaw !== undefined) node.report(`keeps a view that ${flaw}`);
      };
    });
  }
}

/** How replicas outside the quorum catch up; a startup flag of the node. */

/** The modes, as the command line names them. */
export const repairModes = ['READ-REPAIR', 'HINTED-HANDOFF', 'BOTH', 'NONE'] as const;

export type RepairMode = (typeof repairModes)[number];

/** Whether reads compare all live replicas and repair stale ones after responding. */
export function repairsReads(mode: RepairMode): boolean {
  return mode === 'READ-REPAIR' || mode === 'BOTH';
}

/** Whether writes that a replica missed are kept as hints for it. */
export function keepsHints(mode: RepairMode): boolean {
  return mode === 'HINTED-HANDOFF' || mode === 'BOTH';
}

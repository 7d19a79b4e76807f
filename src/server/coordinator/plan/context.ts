import type { CapabilityGate } from '../../../model/capabilities.ts';
import type { RepairMode } from '../../../model/repair-mode.ts';
import type { Deadlines } from '../../../runtime/deadlines.ts';
import type { ClockMonitor } from '../../protocol/clock-monitor.ts';
import type { HybridClock } from '../../protocol/hybrid-clock.ts';
import type { NodeContext } from '../../protocol/node-context.ts';
import type { HintSink, ReplicaDirectory, WriteGuard } from '../../protocol/ports.ts';
import type { ReadRepair } from '../read-repair/read-repair.ts';
import type { HedgingDelay } from './hedging-delay.ts';

/** What a coordinator needs. */
export interface CoordinatorContext extends NodeContext {
  readonly mode: RepairMode;
  readonly hybridClock: HybridClock;
  readonly clockMonitor: ClockMonitor;
  readonly replicas: ReplicaDirectory;
  /** Without it, the coordinator uses only features that every release supports. */
  readonly capabilities?: Pick<CapabilityGate, 'allSupport'>;
  readonly hints: HintSink;
  readonly writeGuard: WriteGuard;
  readonly readRepair: ReadRepair;
}

/** What the coordinator shares with its operations. */
export interface OperationContext extends CoordinatorContext {
  readonly deadlines: Deadlines<Operation>;
  readonly hedgingDelay: HedgingDelay;
  readonly counts: {
    /** How many records were written back since the start. */
    writeBacks: number;
    /** How many bytes the values take that open reads hold. */
    readBytes: number;
  };
}

/** A request in progress. */
export interface Operation {
  /** Its deadline has passed, or the earlier moment that it asked for has come. */
  onDeadline(): void;
}

import { QuorateError } from '../base/quorate-error.ts';
import { checkOptions as checkObject, signalOptions } from '../client/keys/checked-arguments.ts';
import { type RepairMode, repairModes } from '../model/repair-mode.ts';

/** Options of a test cluster. */
export interface TestClusterOptions {
  /** Number of nodes, 1 to 16; 4 by default. They are named `replica0`, `replica1` and so on. */
  readonly nodes?: number | undefined;
  /**
   * How replicas that missed a write are repaired: 'READ-REPAIR', 'HINTED-HANDOFF', 'BOTH' (the
   * default) or 'NONE'.
   */
  readonly mode?: RepairMode | undefined;
  /**
   * A directory, created if missing, with one subdirectory per node. A later cluster with the same
   * number of nodes can reopen it. Without this option, data is stored in memory.
   */
  readonly dataDirectory?: string | undefined;
  /** Aborting makes `start` stop the nodes and reject with CANCELLED. It has no effect afterwards. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of a fault method. */
export interface FaultOptions {
  /**
   * Aborting ends the wait with CANCELLED. The error has `mayHaveApplied` set if the fault had begun,
   * which then still takes effect.
   */
  readonly signal?: AbortSignal | undefined;
}

/** Validated options with defaults applied. */
export interface CheckedOptions {
  readonly names: readonly string[];
  readonly mode: RepairMode;
  readonly dataDirectory: string | undefined;
}

const nodesMax = 16;
const known: readonly string[] = ['nodes', 'mode', 'dataDirectory', 'signal'];

/** @throws QuorateError INVALID_ARGUMENT that names the option. */
export function checkOptions(options: TestClusterOptions): CheckedOptions {
  if (typeof options !== 'object')
    throw invalid('options', 'must be an object such as { nodes: 3 }');
  checkObject({ signal: options.signal }, signalOptions);
  for (const name of Object.keys(options)) {
    if (!known.includes(name)) throw invalid(name, `is not an option: use ${known.join(', ')}`);
  }
  const { nodes = 4, mode = 'BOTH', dataDirectory } = options;
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > nodesMax) {
    throw invalid('nodes', `is ${nodes}: use a whole number from 1 to ${nodesMax}`);
  }
  if (!repairModes.includes(mode)) {
    throw invalid('mode', `is "${mode}": use ${repairModes.join(', ')}`);
  }
  if (dataDirectory === '') throw invalid('dataDirectory', 'is empty: name a folder');
  const names = Array.from({ length: nodes }, (_, index) => `replica${index}`);
  return { names, mode, dataDirectory };
}

/** The error for an invalid argument. */
export function invalid(field: string, reason: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', { field }, `${field} ${reason}`);
}

/** Turns the measurements of a probe into ratios, and judges them. */
import type { Probe } from './probe.ts';

/** One measurement. Memory is the peak private resident memory of the largest process. */
export interface Sample {
  readonly callerCpuMs: number;
  /** 0 if the benchmark itself is the caller. */
  readonly callerBytes: number;
  /** Of all nodes, without `idleCpuMs`. */
  readonly nodeCpuMs: number;
  /** What the nodes would have used in the same time without requests. */
  readonly idleCpuMs: number;
  readonly nodeBytes: number;
  /** How far `nodeBytes` is above the memory at the start of the measurement. */
  readonly nodeRiseBytes: number;
}

/** The multiples of the usual size. The first shows the caller's fixed cost, and warms the nodes up. */
export const factors = [0.01, 1, 10] as const;
export type Samples = readonly [baseline: Sample, usual: Sample, large: Sample];

export interface Growth {
  readonly usualMs: number;
  readonly largeMs: number;
  readonly ratio: number;
}

export interface Verdict {
  readonly caller: Growth;
  readonly nodes: Growth;
  /** The limits that are exceeded without a stated reason. */
  readonly excesses: readonly string[];
  /** The stated reasons of the limits that are exceeded. */
  readonly exceptions: readonly string[];
}

export const ratioMax = 15;
/** Under load, V8 enlarges its young generation and keeps dead buffers, up to about this much. */
export const memoryGrowthMebibytesMax = 64;
export const mebibyte = 1_024 * 1_024;
/** A smaller divisor would be mostly noise: `/proc` counts in steps of 10 ms for each process. */
const resolutionMs = 40;
/** The share by which a subtracted cost varies between measurements. */
const variation = 0.25;

export function judge(
  probe: Pick<Probe, 'via' | 'usual' | 'streams' | 'cpuException' | 'memoryException'>,
  [baseline, usual, large]: Samples,
): Verdict {
  const leastMs = Math.min(baseline.callerCpuMs, usual.callerCpuMs, large.callerCpuMs);
  // No input is smaller than one unit, so its baseline is the usual job itself.
  const fixedMs = probe.usual === 1 ? 0 : leastMs;
  const caller = growth(usual.callerCpuMs - fixedMs, large.callerCpuMs - fixedMs, fixedMs);
  const nodes = growth(usual.nodeCpuMs, large.nodeCpuMs, large.idleCpuMs);
  const isOwnCaller = probe.via === 'gRPC' || probe.via === 'HTTP';
  const grows = (field: 'callerBytes' | 'nodeRiseBytes') =>
    probe.streams === true && large[field] - usual[field] > memoryGrowthMebibytesMax * mebibyte;
  const exceeded = (
    [
      ['caller CPU', !isOwnCaller && caller.ratio > ratioMax, probe.cpuException],
      ['node CPU', nodes.ratio > ratioMax, probe.cpuException],
      ['caller memory', grows('callerBytes'), probe.memoryException],
      ['node memory', grows('nodeRiseBytes'), probe.memoryException],
    ] as const
  ).filter(([, isExceeded]) => isExceeded);
  return {
    caller,
    nodes,
    excesses: exceeded.flatMap(([limit, , reason]) => (reason === undefined ? limit : [])),
    exceptions: [...new Set(exceeded.flatMap(([, , reason]) => reason ?? []))],
  };
}

function growth(usualMs: number, largeMs: number, subtractedMs: number): Growth {
  const ratio = largeMs / Math.max(usualMs, resolutionMs, subtractedMs * variation);
  return { usualMs, largeMs, ratio };
}

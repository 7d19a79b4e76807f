/** Parses the `grpc-timeout` header: up to eight digits and a unit. */
import { timerMsMax } from '../../../base/limits.ts';

const unitMs: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 0.001,
  n: 0.000_001,
};

const timeoutLongest = '500H';

/** @returns infinity if the header is absent, `undefined` if it is malformed. */
export function timeoutMsOf(header: string | string[] | undefined): number | undefined {
  if (header === undefined) return Number.POSITIVE_INFINITY;
  const [, digits, unit = ''] = /^(\d{1,8})([HMSmun])$/.exec(String(header)) ?? [];
  const factor = unitMs[unit];
  return factor === undefined ? undefined : Math.trunc(Number(digits) * factor);
}

/**
 * Rewrites timeouts that the gRPC library would shorten: those that overflow a timer, and those with more
 * than the eight digits that the protocol allows, of which the library reads only the last eight.
 */
export function normalizeTimeout(timeout: string): string {
  const timeoutMs = Number.parseInt(timeout, 10) * (unitMs[timeout.at(-1) ?? ''] ?? 0);
  if (timeoutMs > timerMsMax - 1_000) return timeoutLongest;
  if (timeout.length <= 9 || !/^\d+[HMSmun]$/.test(timeout)) return timeout;
  return timeoutMs < 1e7 ? `${Math.ceil(timeoutMs)}m` : `${Math.ceil(timeoutMs / 1_000)}S`;
}

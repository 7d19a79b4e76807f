import { type Warning, warningsOf } from '../status/warning.ts';
import type { Engine } from './engine.ts';

/** The warnings of an engine that its peers cannot derive from its heartbeats. */
export function engineWarnings({ context, parts }: Engine): readonly Warning[] {
  const { failingTasks, node } = context;
  const { clockMonitor, healthMonitor, links, splits, storage } = parts;
  const named = (message: string): string => `${node}: ${message}`;
  const corrupt =
    storage.corrupt.size > 0 &&
    `${node} has corrupt records, whose repair needs all other replicas; if they remain, read "Records are corrupt" in docs/operate/troubleshoot.md`;
  const skew =
    clockMonitor.isAlarming() &&
    `the clocks of ${node} and its only peer differ by more than the limit: check NTP on both`;
  return [
    ...warningsOf('blocked', links.warnings().map(named)),
    ...warningsOf('blocked', failingTasks?.messages(node) ?? []),
    ...warningsOf('data', [...splits.warnings(), corrupt]),
    ...warningsOf('clock', [skew]),
    ...healthMonitor.overloadWarnings(),
    ...healthMonitor.diskLagWarnings(),
  ];
}

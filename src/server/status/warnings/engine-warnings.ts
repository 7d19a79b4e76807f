import type { NodeContext } from '../../protocol/node-context.ts';
import { type BlockedKeys, blockedKeysWarning } from '../blocked-keys.ts';
import type { HealthMonitor } from '../monitors/health-monitor.ts';
import { type Warning, warningsOf } from '../warning.ts';

interface WarningSources {
  readonly context: Pick<NodeContext, 'failingTasks' | 'node'>;
  readonly parts: Record<'links' | 'splits', { warnings(): readonly string[] }> & {
    readonly clockMonitor: { isAlarming(): boolean };
    readonly healthMonitor: Pick<HealthMonitor, 'overloadWarnings' | 'diskLagWarnings'>;
    readonly intentRecovery: { blocked(): readonly BlockedKeys[] };
    readonly storage: { readonly corrupt: { readonly size: number } };
  };
}

/** The warnings of an engine that its peers cannot derive from its heartbeats. */
export function engineWarnings({ context, parts }: WarningSources): readonly Warning[] {
  const { failingTasks, node } = context;
  const { clockMonitor, healthMonitor, intentRecovery, links, splits, storage } = parts;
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
    ...warningsOf('blocked', [blockedKeysWarning(node, intentRecovery.blocked())]),
    ...warningsOf('data', [...splits.warnings(), corrupt]),
    ...warningsOf('clock', [skew]),
    ...healthMonitor.overloadWarnings(),
    ...healthMonitor.diskLagWarnings(),
  ];
}

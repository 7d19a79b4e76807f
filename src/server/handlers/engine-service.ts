import type { EngineHealth, EngineService, Handlers } from '../api/request/engine.ts';
import type { Locks } from '../locks/locks.ts';
import { ReadinessProbe } from '../status/monitors/readiness-probe.ts';
import { reportingFailures } from '../status/monitors/reporting-failures.ts';
import { type GatherComponents, gatherTraffic } from '../traffic/gather-traffic.ts';
import {
  type ClusterComponents,
  type ClusterOptions,
  clusterHandlers,
} from './cluster-handlers.ts';
import { keyHandlers } from './key-handlers.ts';
import { lockHandlers } from './lock-handlers.ts';
import { rangeHandlers } from './range-handlers.ts';
import { retryElsewhere } from './retry-elsewhere.ts';

/** The in-process implementation of the engine interface that the API server calls. */
export class NodeEngineService implements EngineService {
  readonly handlers: Handlers;
  readonly unavailability: EngineService['unavailability'];
  readonly relativeUnavailability: EngineService['relativeUnavailability'];
  readonly stats: EngineService['stats'];
  readonly exchangeActivity: EngineService['exchangeActivity'];
  readonly #listeners: ((health: EngineHealth) => void)[] = [];
  #health: EngineHealth = { isReady: false, isMembershipCurrent: false };

  constructor(
    components: ClusterComponents &
      GatherComponents &
      Pick<EngineService, 'stats' | 'exchangeActivity'> & { readonly locks: Locks },
    options: ClusterOptions,
  ) {
    this.stats = components.stats;
    this.exchangeActivity = components.exchangeActivity;
    this.unavailability = (level) => components.healthMonitor.unavailability(level);
    const probe = new ReadinessProbe(components);
    this.relativeUnavailability = (level) => probe.check(level);
    const reporting = reportingFailures(components.healthMonitor, {
      ...keyHandlers(components.coordinator, components.ring),
      ...rangeHandlers(components),
      ...lockHandlers(components.locks, options.clusterId),
      ...clusterHandlers(components, options),
      sampleTraffic: (query, { onCancel }) => gatherTraffic(components, query, onCancel),
    });
    this.handlers = retryElsewhere(reporting);
  }

  get health(): EngineHealth {
    return this.#health;
  }

  onHealth(listener: (health: EngineHealth) => void): void {
    this.#listeners.push(listener);
  }

  /** Updates the node's health and notifies the listeners. */
  report(change: Partial<EngineHealth>): void {
    this.#health = { ...this.#health, ...change };
    for (const listener of this.#listeners) listener(this.#health);
  }
}

import type { Clock } from '../../../runtime/clock.ts';
import type { EngineService } from '../request/engine.ts';
import { ActivityHistory } from './activity-history.ts';
import { type ApiStats, writeApiStats } from './api-metrics.ts';
import { CallCounts } from './call-counts.ts';
import { writeCalls } from './call-metrics.ts';
import { writeEngine } from './engine-metrics.ts';
import { PrometheusText } from './prometheus-text.ts';

/** Collects a node's metrics. Every protocol must call through `engine` to be counted. */
export class Metrics {
  readonly engine: EngineService;
  readonly activity: ActivityHistory;
  readonly #calls: CallCounts;
  /** Used by scrapes, which must not count as client calls. */
  readonly #uncounted: EngineService;
  readonly #apiStats: () => ApiStats;
  #rendering: Promise<string> | undefined;

  /**
   * @param handlers the engine's handlers with authorization applied, so that denials are counted.
   */
  constructor(
    clock: Clock,
    engine: EngineService,
    handlers: EngineService['handlers'],
    apiStats: () => ApiStats,
  ) {
    const calls = new CallCounts(clock);
    this.#calls = calls;
    this.#uncounted = engine;
    this.#apiStats = apiStats;
    this.engine = {
      handlers: calls.counted(handlers),
      get health() {
        return engine.health;
      },
      unavailability: (level) => engine.unavailability(level),
      relativeUnavailability: (level) => engine.relativeUnavailability(level),
      stats: () => engine.stats(),
      exchangeActivity: (recent) => engine.exchangeActivity(recent),
      onHealth: (listener) => engine.onHealth(listener),
    };
    this.activity = new ActivityHistory(clock, calls, engine);
  }

  /**
   * Renders all metrics in the Prometheus text format. Concurrent scrapes share one rendering, so
   * that their number affects neither the heap nor the time spent rendering.
   */
  text(): Promise<string> {
    this.#rendering ??= this.#render().finally(() => {
      this.#rendering = undefined;
    });
    return this.#rendering;
  }

  async #render(): Promise<string> {
    const text = new PrometheusText();
    writeCalls(text, this.#calls);
    writeApiStats(text, this.#apiStats());
    await writeEngine(text, this.#uncounted);
    // Imported on the first scrape, because the import starts collectors that cannot be stopped.
    const { writeProcess } = await import('./process-metrics.ts');
    await writeProcess(text);
    return text.toString();
  }
}

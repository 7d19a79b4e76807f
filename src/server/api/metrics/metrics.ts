import type { Clock } from '../../../runtime/clock.ts';
import { ProcessStats } from '../../../runtime/process-stats.ts';
import type { EngineService } from '../request/engine.ts';
import { ActivityHistory } from './activity-history.ts';
import { type ApiStats, writeDoor } from './api-metrics.ts';
import { CallCounts } from './call-counts.ts';
import { writeCalls } from './call-metrics.ts';
import { writeEngine } from './engine-metrics.ts';
import { writeProcess } from './process-metrics.ts';
import { PrometheusText } from './prometheus-text.ts';

/** The numbers of one node. All protocols have to use its `engine`, so that their calls are counted. */
export class Metrics {
  readonly engine: EngineService;
  readonly activity: ActivityHistory;
  readonly #calls: CallCounts;
  /** For questions of our own. */
  readonly #uncounted: EngineService;
  readonly #door: () => ApiStats;
  readonly #process = new ProcessStats();

  /** @param handlers those of the engine, behind whatever may refuse a call. */
  constructor(
    clock: Clock,
    engine: EngineService,
    handlers: EngineService['handlers'],
    door: () => ApiStats,
  ) {
    const calls = new CallCounts(clock);
    this.#calls = calls;
    this.#uncounted = engine;
    this.#door = door;
    this.engine = {
      node: engine.node,
      handlers: calls.counted(handlers),
      get health() {
        return engine.health;
      },
      unavailability: (level) => engine.unavailability(level),
      numbers: () => engine.numbers(),
      exchangeActivity: (recent) => engine.exchangeActivity(recent),
      onHealth: (listener) => engine.onHealth(listener),
    };
    this.activity = new ActivityHistory(clock, calls, engine);
  }

  start(): void {
    this.activity.start();
  }

  stop(): void {
    this.activity.stop();
    this.#process.stop();
  }

  /** All of it as Prometheus reads it: text format 0.0.4. */
  async text(): Promise<string> {
    const text = new PrometheusText();
    writeCalls(text, this.#calls);
    writeDoor(text, this.#door());
    await writeEngine(text, this.#uncounted);
    await writeProcess(text, this.#process);
    return text.toString();
  }
}

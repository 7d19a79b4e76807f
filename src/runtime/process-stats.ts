import { readdir } from 'node:fs/promises';
import {
  constants,
  type IntervalHistogram,
  monitorEventLoopDelay,
  PerformanceObserver,
} from 'node:perf_hooks';
import { getHeapStatistics } from 'node:v8';
import { Latencies } from '../base/latencies.ts';
import { openFilesMax } from '../server/process/open-files.ts';

/** How often the event loop is looked at. */
const lagResolutionMs = 20;

const garbageKinds = {
  minor: constants.NODE_PERFORMANCE_GC_MINOR,
  major: constants.NODE_PERFORMANCE_GC_MAJOR,
  incremental: constants.NODE_PERFORMANCE_GC_INCREMENTAL,
  weakcb: constants.NODE_PERFORMANCE_GC_WEAKCB,
} as const;

/** What Node's types leave out. */
interface GarbageEntry {
  readonly duration: number;
  readonly detail: { readonly kind: number };
}

/**
 * How this process fares: processor, memory, files, garbage collection, and how late the event loop
 * is. Watching the last two costs a little, so it begins when somebody asks for the first time.
 */
export class ProcessStats {
  readonly #garbage = new Map(Object.keys(garbageKinds).map((kind) => [kind, new Latencies()]));
  #lag: IntervalHistogram | undefined;
  #observer: PerformanceObserver | undefined;

  /** Milliseconds since 1970. */
  readonly startMs = performance.timeOrigin;

  /** How long the collections of each kind took since the first question. */
  get garbage(): ReadonlyMap<string, Latencies> {
    this.#observer ??= this.#observeGarbage();
    return this.#garbage;
  }

  /** How late the event loop was since the last question, in milliseconds. */
  takeLagMs(): { readonly [Name in 'mean' | 'p50' | 'p99' | 'max']: number } {
    if (this.#lag === undefined) {
      this.#lag = monitorEventLoopDelay({ resolution: lagResolutionMs });
      this.#lag.enable();
    }
    const lag = this.#lag;
    // It measures from one look to the next. Before the first one it has no mean.
    const late = (nanoseconds: number) => Math.max(0, nanoseconds / 1e6 - lagResolutionMs) || 0;
    const taken = {
      mean: late(lag.mean),
      p50: late(lag.percentile(50)),
      p99: late(lag.percentile(99)),
      max: lag.count === 0 ? 0 : late(lag.max),
    };
    lag.reset();
    return taken;
  }

  /** Seconds of processor time since the start of the process. */
  get cpuSeconds(): { readonly user: number; readonly system: number } {
    const { user, system } = process.cpuUsage();
    return { user: user / 1e6, system: system / 1e6 };
  }

  get memoryBytes() {
    const { rss, heapTotal, heapUsed, external } = process.memoryUsage();
    return { rss, heapTotal, heapUsed, external, heapLimit: getHeapStatistics().heap_size_limit };
  }

  /** How many files and sockets are open, and how many may be; `undefined` where nobody knows. */
  async files(): Promise<{ readonly open?: number; readonly max?: number }> {
    try {
      const open = await readdir('/proc/self/fd');
      return { open: open.length, max: openFilesMax() };
    } catch {
      return {};
    }
  }

  /** Ends the watching. */
  stop(): void {
    this.#lag?.disable();
    this.#observer?.disconnect();
  }

  #observeGarbage(): PerformanceObserver {
    const observer = new PerformanceObserver((list) => {
      for (const { duration, detail } of list.getEntries() as unknown as readonly GarbageEntry[]) {
        const [kind = ''] =
          Object.entries(garbageKinds).find(([, number]) => number === detail.kind) ?? [];
        this.#garbage.get(kind)?.add(duration);
      }
    });
    observer.observe({ entryTypes: ['gc'] });
    return observer;
  }
}

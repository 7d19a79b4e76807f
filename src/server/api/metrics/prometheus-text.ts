import { cumulative, type Latencies, sum } from '../../../base/latencies.ts';

/** Names and values that tell the series of one metric apart; each of a small, known set. */
export type Labels = Readonly<Record<string, string>>;

/** One number. `undefined` is left out: nobody knows it now. */
export type Sample = readonly [number | boolean | undefined, Labels?];

/** Writes metrics in the text format of Prometheus, version 0.0.4. */
export class PrometheusText {
  #text = '';

  /** Something that only grows while the process runs. */
  counter(name: string, help: string, samples: readonly Sample[]): void {
    this.#metric(name, 'counter', help, samples);
  }

  /** Something that goes up and down. */
  gauge(name: string, help: string, samples: readonly Sample[]): void {
    this.#metric(name, 'gauge', help, samples);
  }

  /** How long something takes, in seconds. */
  histogram(name: string, help: string, series: readonly (readonly [Latencies, Labels?])[]): void {
    this.#head(name, 'histogram', help);
    for (const [{ counts, sumMs }, labels = {}] of series) {
      const total = sum(counts);
      for (const { withinMs, count } of cumulative(counts)) {
        this.#line(`${name}_bucket`, count, { ...labels, le: String(withinMs / 1_000) });
      }
      this.#line(`${name}_bucket`, total, { ...labels, le: '+Inf' });
      this.#line(`${name}_sum`, sumMs / 1_000, labels);
      this.#line(`${name}_count`, total, labels);
    }
  }

  toString(): string {
    return this.#text;
  }

  #metric(name: string, type: string, help: string, samples: readonly Sample[]): void {
    this.#head(name, type, help);
    for (const [value, labels = {}] of samples) {
      if (value !== undefined) this.#line(name, Number(value), labels);
    }
  }

  #head(name: string, type: string, help: string): void {
    this.#text += `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
  }

  #line(name: string, value: number, labels: Labels): void {
    const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escaped(text)}"`);
    const all = pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
    this.#text += `${name}${all} ${value}\n`;
  }
}

function escaped(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n');
}

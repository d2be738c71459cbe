/**
 * Writes the Prometheus text format 0.0.4, as far as it is needed for gauges, counters and histograms
 * that are read at scrape time.
 */

export type Labels = Readonly<Record<string, string>>;

/** How many observations there were, how large they were together, and how many did not exceed each bound. */
export interface Observations {
  readonly buckets: readonly (readonly [bound: number, count: number])[];
  readonly count: number;
  readonly sum: number;
}

/** Collects the samples of one scrape. The type and help of each family are written only once. */
export class MetricsPage {
  readonly #families = new Map<string, { type: string; help: string; lines: string[] }>();

  counter(name: string, help: string, value: number, labels: Labels = {}): void {
    this.#add('counter', name, help, value, labels);
  }

  gauge(name: string, help: string, value: number, labels: Labels = {}): void {
    this.#add('gauge', name, help, value, labels);
  }

  histogram(name: string, help: string, seen: Observations, labels: Labels = {}): void {
    for (const [bound, count] of [...seen.buckets, ['+Inf', seen.count] as const]) {
      this.#add('histogram', name, help, count, { ...labels, le: String(bound) }, '_bucket');
    }
    this.#add('histogram', name, help, seen.sum, labels, '_sum');
    this.#add('histogram', name, help, seen.count, labels, '_count');
  }

  text(): string {
    const out: string[] = [];
    for (const [name, family] of this.#families) {
      out.push(`# HELP ${name} ${family.help}`, `# TYPE ${name} ${family.type}`, ...family.lines);
    }
    return `${out.join('\n')}\n`;
  }

  #add(type: string, name: string, help: string, value: number, labels: Labels, suffix = ''): void {
    let family = this.#families.get(name);
    if (family === undefined) {
      family = { type, help, lines: [] };
      this.#families.set(name, family);
    }
    const pairs = Object.entries(labels).map(([key, text]) => `${key}="${escapeLabel(text)}"`);
    family.lines.push(
      `${name}${suffix}${pairs.length === 0 ? '' : `{${pairs.join(',')}}`} ${value}`,
    );
  }
}

function escapeLabel(text: string): string {
  return text.replace(/\\/g, '\\\\').replace(/\n/g, '\\n').replace(/"/g, '\\"');
}

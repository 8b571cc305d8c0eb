import { assert } from "#base/assert";
import type { Counter, Gauge, Summary } from "#base/metric";
import { Distribution, QUANTILES } from "./distribution.ts";

/** The most series in one family. Further label values share one series labelled `other`. */
const SERIES_MAX = 2_000;
const OVERFLOW_LABEL = "other";

/** One value of a series, which is one line of a Prometheus scrape. */
export interface MetricSample {
  /** The text appended to the family's name: `_sum`, `_count`, `_bucket` or nothing. */
  readonly suffix: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** The type of a metric family, as named in the Prometheus exposition format. */
export type FamilyType = "counter" | "gauge" | "summary" | "histogram";

export interface FamilyDescription {
  /** Complete name, as it is printed. */
  readonly name: string;
  readonly help: string;
  readonly type: FamilyType;
  /** The family's label names, excluding the global labels and `quantile` or `le`. */
  readonly labels: readonly string[];
}

/** A metric family whose samples can be collected for a scrape. */
export interface CollectableFamily extends FamilyDescription {
  samples(): MetricSample[];
  /** Starts a new period of the sliding windows that quantiles cover. */
  rotate(): void;
}

abstract class Described implements FamilyDescription {
  readonly name: string;
  readonly help: string;
  readonly type: FamilyType;
  readonly labels: readonly string[];

  constructor({ name, help, type, labels }: FamilyDescription) {
    this.name = name;
    this.help = help;
    this.type = type;
    this.labels = labels;
  }
}

/**
 * The metrics that share a name and differ in their labels. `with` costs a map lookup per label, so
 * callers keep its result if they know the labels beforehand.
 */
export class MetricFamily<Metric> extends Described implements CollectableFamily {
  readonly #create: () => Metric & MetricSeries;
  readonly #series = new Map<string, BoundSeries<Metric & MetricSeries>>();
  readonly #root: LabelNode<Metric> = { children: new Map(), metric: undefined };
  #owners: readonly string[] | undefined;

  constructor(description: FamilyDescription, create: () => Metric & MetricSeries) {
    super(description);
    this.#create = create;
  }

  /** The metric with these label values, in the order in which the names were declared. */
  with(...labels: readonly string[]): Metric {
    let node = this.#root;
    for (const label of labels) {
      let child = node.children.get(label);
      if (child === undefined) {
        if (this.#series.size >= SERIES_MAX) return this.#overflow();
        child = { children: new Map(), metric: undefined };
        node.children.set(label, child);
      }
      node = child;
    }
    node.metric ??= this.#bind(labels);
    return node.metric;
  }

  /**
   * Removes the series whose first label names none of `owners`, such as those of a deleted
   * subscription. A result of `with` that a caller has kept is no longer printed then.
   */
  retain(owners: readonly string[]): void {
    this.#owners = owners;
    const kept = new Set([...owners, OVERFLOW_LABEL]);
    for (const [key, { labels }] of this.#series) {
      const [owner = ""] = Object.values(labels);
      if (kept.has(owner)) continue;
      this.#series.delete(key);
      this.#root.children.delete(owner);
    }
  }

  /** Returns all series that have been created so far. */
  series(): { readonly labels: Readonly<Record<string, string>>; readonly metric: Metric }[] {
    return [...this.#series.values()];
  }

  samples(): MetricSample[] {
    return [...this.#series.values()].flatMap(({ labels, metric }) => metric.samples(labels));
  }

  rotate(): void {
    // Work that outlasts its owner brings a series back.
    if (this.#owners !== undefined) this.retain(this.#owners);
    for (const { metric } of this.#series.values()) metric.rotate?.();
  }

  #bind(labels: readonly string[]): Metric {
    assert(labels.length === this.labels.length, "each label name has one value");
    const named = Object.fromEntries(this.labels.map((name, i) => [name, labels[i] ?? ""]));
    const metric = this.#create();
    this.#series.set(keyOf(labels), { labels: named, metric });
    return metric;
  }

  #overflow(): Metric {
    const labels = this.labels.map(() => OVERFLOW_LABEL);
    return this.#series.get(keyOf(labels))?.metric ?? this.#bind(labels);
  }
}

/** The interface through which a family collects the samples of one metric. */
export interface MetricSeries {
  samples(labels: Readonly<Record<string, string>>): MetricSample[];
  rotate?(): void;
}

interface BoundSeries<Metric> {
  readonly labels: Readonly<Record<string, string>>;
  readonly metric: Metric;
}

interface LabelNode<Metric> {
  readonly children: Map<string, LabelNode<Metric>>;
  metric: Metric | undefined;
}

/** The value of one counter or gauge. */
export class ValueSeries implements Counter, Gauge, MetricSeries {
  #value = 0;

  add(difference = 1): void {
    this.#value += difference;
  }

  set(value: number): void {
    this.#value = value;
  }

  samples(labels: Readonly<Record<string, string>>): MetricSample[] {
    return [{ suffix: "", labels, value: this.#value }];
  }
}

/** One summary series: the quantiles, sum and count of the observed values. */
export class SummarySeries extends Distribution implements Summary, MetricSeries {
  readonly #maxLabels: readonly string[];

  /**
   * @param maxLabels the maximum is exported once for each of these values of the `quantile` label
   */
  constructor(maxLabels: readonly string[] = ["1"]) {
    super();
    this.#maxLabels = maxLabels;
  }

  samples(labels: Readonly<Record<string, string>>): MetricSample[] {
    const values = this.quantiles();
    return [
      ...QUANTILES.flatMap((quantile, i) =>
        (quantile === 1 ? this.#maxLabels : [String(quantile)]).map((name) => ({
          suffix: "",
          labels: { ...labels, quantile: name },
          value: values[i] ?? 0,
        })),
      ),
      { suffix: "_sum", labels, value: this.sum },
      { suffix: "_count", labels, value: this.count },
    ];
  }
}

/** Bounds of histograms: powers of two from 2^-13 (0.12 ms, as seconds) to 2^6. */
const HISTOGRAM_BOUNDS: readonly number[] = Array.from({ length: 20 }, (_, i) => 2 ** (i - 13));

/**
 * Exports the values of a summary family as a histogram, which unlike quantiles can be aggregated
 * over nodes. It costs nothing until it is printed.
 */
export class HistogramView extends Described implements CollectableFamily {
  readonly #source: MetricFamily<Summary>;

  constructor(source: MetricFamily<Summary>) {
    const help = `${source.help} Histogram, to be added up over nodes.`;
    super({ name: `${source.name}_hist`, help, type: "histogram", labels: source.labels });
    this.#source = source;
  }

  samples(): MetricSample[] {
    return this.#source.series().flatMap(({ labels, metric }) => {
      if (!(metric instanceof Distribution)) return [];
      const counts = metric.countsUpTo(HISTOGRAM_BOUNDS);
      return [
        ...HISTOGRAM_BOUNDS.map((bound, i) => bucket(labels, String(bound), counts[i] ?? 0)),
        bucket(labels, "+Inf", metric.count),
        { suffix: "_sum", labels, value: metric.sum },
        { suffix: "_count", labels, value: metric.count },
      ];
    });
  }

  rotate(): void {}
}

function bucket(
  labels: Readonly<Record<string, string>>,
  bound: string,
  value: number,
): MetricSample {
  return { suffix: "_bucket", labels: { ...labels, le: bound }, value };
}

/**
 * One series of a `CallbackFamily`: its label values, in the order of the label names, and its
 * value.
 */
export type LabelledValue = readonly [labels: readonly string[], value: number];

/**
 * A metric family whose values come from a callback at scrape time, so it costs nothing between
 * scrapes.
 */
export class CallbackFamily extends Described implements CollectableFamily {
  #read: () => Iterable<LabelledValue> = () => [];

  /** Sets the callback that supplies the values. Until then, the family prints nothing. */
  from(read: () => Iterable<LabelledValue>): void {
    this.#read = read;
  }

  /** Sets the callback that supplies the single value of a family without labels. */
  fromValue(read: () => number): void {
    this.#read = () => [[[], read()]];
  }

  samples(): MetricSample[] {
    return Array.from(this.#read(), ([values, value]) => ({
      suffix: "",
      labels: Object.fromEntries(this.labels.map((name, i) => [name, values[i] ?? ""])),
      value,
    }));
  }

  rotate(): void {}
}

function keyOf(labels: readonly string[]): string {
  return labels.join("\u0000");
}

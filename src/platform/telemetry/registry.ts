import type { Counter, Gauge, Summary } from "#base/metric";
import { printFamilies } from "./exposition.ts";
import type {
  CollectableFamily,
  FamilyDescription,
  FamilyType,
  MetricSeries,
} from "./metric-family.ts";
import {
  CallbackFamily,
  HistogramView,
  MetricFamily,
  SummarySeries,
  ValueSeries,
} from "./metric-family.ts";

/**
 * The prefix of all metric names, as in Restate, except those that begin with `stet_` or
 * `process_`.
 */
const PREFIX = "restate_";

/**
 * The length of one period of the quantiles' sliding window, which covers two periods. A period
 * ends at the first scrape after this time.
 */
const WINDOW_MS = 30_000;

/** Declares metrics, and prints them in the Prometheus text format. */
export class MetricRegistry {
  readonly #families: CollectableFamily[] = [];
  readonly #globalLabels: Readonly<Record<string, string>>;
  #rotatedAtMs = 0;

  /** @param globalLabels  labels of every series */
  constructor(globalLabels: Readonly<Record<string, string>>) {
    this.#globalLabels = globalLabels;
  }

  /** All declared families, in the order of declaration. */
  get families(): readonly FamilyDescription[] {
    return this.#families;
  }

  // Declares a counter, or a family of counters if label names are given.
  readonly counter = this.#declaring<Counter>("counter", () => new ValueSeries());
  readonly gauge = this.#declaring<Gauge>("gauge", () => new ValueSeries());
  readonly summary = this.#declaring<Summary>("summary", () => new SummarySeries());
  /** Declares a summary whose values are also exported as a histogram. */
  readonly histogram = this.#declaring<Summary>(
    "summary",
    () => new SummarySeries(),
    (family) => this.#add(new HistogramView(family)),
  );

  /**
   * Declares a summary that exports its maximum as both `quantile="1"` and `quantile="1.0"`, since
   * Restate's dashboards use both.
   */
  readonly poolSummary = this.#declaring<Summary>("summary", () => new SummarySeries(["1", "1.0"]));

  /** Declares a metric family whose values come from a callback at scrape time. */
  read(type: "counter" | "gauge", name: string, help: string, labels?: readonly string[]) {
    const family = new CallbackFamily(describe(type, { name, help, labels }));
    this.#add(family);
    return family;
  }

  readGauge(name: string, help: string, labels?: readonly string[]) {
    return this.read("gauge", name, help, labels);
  }

  readCounter(name: string, help: string, labels?: readonly string[]) {
    return this.read("counter", name, help, labels);
  }

  /** Registers a metric family that supplies its own samples at scrape time. */
  observe(collectable: FamilyDescription & Pick<CollectableFamily, "samples">): void {
    const { name, help, type, labels } = collectable;
    this.#add({ name, help, type, labels, samples: () => collectable.samples(), rotate: () => {} });
  }

  /**
   * Prints all metrics.
   * @param nowMs monotonic time, which rotates the quantile windows
   * @param isShown if given, selects the families to print, and the global labels are omitted
   */
  async render(nowMs: number, isShown?: (family: FamilyDescription) => boolean): Promise<string> {
    const text =
      isShown === undefined
        ? await printFamilies(this.#families, this.#globalLabels)
        : await printFamilies(this.#families.filter(isShown), {});
    if (nowMs - this.#rotatedAtMs >= WINDOW_MS) {
      this.#rotatedAtMs = nowMs;
      for (const family of this.#families) family.rotate();
    }
    return text;
  }

  #declaring<Metric extends object>(
    type: FamilyType,
    create: () => Metric & MetricSeries,
    onDeclared?: (family: MetricFamily<Metric>) => void,
  ): Declare<Metric> {
    return ((name: string, help: string, labels?: readonly string[]) => {
      const family = new MetricFamily<Metric>(describe(type, { name, help, labels }), create);
      this.#add(family);
      onDeclared?.(family);
      return labels === undefined ? family.with() : family;
    }) as Declare<Metric>;
  }

  #add(family: CollectableFamily): void {
    this.#families.push(family);
  }
}

/** A function that declares a single metric, or a metric family if it is given label names. */
interface Declare<Metric extends object> {
  (name: string, help: string): Metric;
  (name: string, help: string, labels: readonly string[]): MetricFamily<Metric>;
}

interface Declared {
  readonly name: string;
  readonly help: string;
  readonly labels: readonly string[] | undefined;
}

function describe(type: FamilyType, { name, help, labels }: Declared): FamilyDescription {
  const hasPrefix = name.startsWith("stet_") || name.startsWith("process_");
  return { name: hasPrefix ? name : PREFIX + name, help, type, labels: labels ?? [] };
}

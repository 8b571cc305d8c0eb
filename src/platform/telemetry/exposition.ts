import type { CollectableFamily } from "./metric-family.ts";

/** Content type of what `printFamilies` returns. */
export const METRICS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/**
 * Prints families in the Prometheus text format. Families without samples are left out.
 *
 * @param globalLabels  added to every series
 */
export async function printFamilies(
  families: Iterable<CollectableFamily>,
  globalLabels: Readonly<Record<string, string>>,
): Promise<string> {
  // Load the package at the first scrape, so that startup does not wait for it. Use the default
  // export: in the bundle, a CommonJS package that is loaded on demand has no other exports.
  const { default: client } = await import("prom-client");
  const registry = new client.Registry();
  for (const family of families) {
    const samples = family.samples();
    if (samples.length === 0) continue;
    const { name, help, type } = family;
    const values = samples.map(({ suffix, labels, value }) => ({
      metricName: name + suffix,
      labels: { ...globalLabels, ...withoutEmpty(labels) },
      value,
    }));
    const metric = { name, help, type, values, aggregator: "sum" };
    // The cast is safe: the registry prints any object with a name and `get`, although its types
    // allow only its own classes.
    registry.registerMetric({ name, get: async () => metric } as unknown as Parameters<
      typeof registry.registerMetric
    >[0]);
  }
  return registry.metrics();
}

/** Drops empty labels, as Restate does. Prometheus treats an empty label as absent. */
function withoutEmpty(labels: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  if (!Object.values(labels).includes("")) return labels;
  return Object.fromEntries(Object.entries(labels).filter(([, value]) => value !== ""));
}

/**
 * Merges the metrics output of several nodes. Scrapers require the samples of a family to be
 * adjacent.
 */
export function joinExpositions(texts: readonly string[]): string {
  const families = new Map<string, string[]>();
  for (const text of texts) {
    for (const family of text.split(/^(?=# HELP )/m)) {
      const [help = "", type = "", ...samples] = family.trimEnd().split("\n");
      const lines = families.get(type) ?? [help, type];
      lines.push(...samples);
      families.set(type, lines);
    }
  }
  return `${[...families.values()].map((lines) => lines.join("\n")).join("\n\n")}\n`;
}

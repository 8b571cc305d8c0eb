import { expect, test } from "vitest";
import { allowForLatency, LatencyEstimate } from "../../../../cluster/transport/latency.ts";

test.each([
  [7, 5],
  [8, 90],
])("after a fast ping and %i slow ones, the latency is %i ms", (count, ms) => {
  const estimate = new LatencyEstimate();

  for (const sample of [5.9, ...Array(count).fill(90)]) estimate.add(sample);

  expect(estimate.ms).toBe(ms);
});

test.each([
  [100, 10.9, 140],
  [100, 0, 100],
  [undefined, 10, undefined],
])("a timeout of %s ms with a latency of %d ms becomes %s", (timeoutMs, latencyMs, expected) => {
  expect(allowForLatency({ timeoutMs }, latencyMs)).toEqual({ timeoutMs: expected });
});

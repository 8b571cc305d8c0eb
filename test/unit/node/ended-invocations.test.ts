import { expect, test } from "vitest";
import { endCounter } from "#node/metrics/ended-invocations";
import { createMetrics } from "#platform/telemetry/index";
import { stub } from "../stub.ts";

const result = { kind: "failure", failure: { code: 429, message: "full" } };

function seriesAfter(targets: readonly string[], isRefused = false): string[] {
  const options = { clusterName: "c", nodeName: "n", version: "1", watchesProcess: false };
  const { partition } = createMetrics(options);
  const count = endCounter(partition);
  for (const [service, handler] of targets.map((target) => target.split("/")))
    count(stub({ target: { service, handler }, result, isRefused }));
  const samples = partition.endedInvocations.samples();
  return samples.map(({ labels, value }) => [...Object.values(labels), value].join(" "));
}

test("handlers beyond 399 share a series, which keeps the outcome", () => {
  const targets = Array.from({ length: 401 }, (_, at) => `Mail/h${at + 1}`);

  expect(seriesAfter([...targets, "Mail/h399"]).slice(-2)).toEqual([
    "Mail h399 failed 2",
    "other other failed 2",
  ]);
});

test("a refusal is no failure, and the delivery of an event is not counted", () => {
  expect(seriesAfter(["Mail/send", "stet.events.crm/send"], true)).toEqual(["Mail send refused 1"]);
});

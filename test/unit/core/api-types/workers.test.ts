import { expect, test } from "vitest";
import {
  describeMissingWorkers,
  describeWorkerState,
  hintAtUnnamedWorkers,
  isWorkerTroubled,
  WORKER_STATES,
} from "#core/api-types/workers";
import { stub } from "../../stub.ts";

test("a worker is troubled while it is down or sick", () => {
  expect(WORKER_STATES.filter((state) => isWorkerTroubled({ state }))).toEqual(["down", "sick"]);
});

test.each([
  [undefined, "down"],
  [[1, 2], "down for N1, N2"],
])("a worker that is down for %j reads %j", (nodes, text) => {
  expect(describeWorkerState(stub({ state: "down", state_on_nodes: nodes }))).toBe(text);
});

test("an incomplete list gives each of its reasons", () => {
  expect(
    describeMissingWorkers({
      workers: [],
      silent_nodes: [2],
      unsupported_nodes: [],
      is_truncated: true,
    }),
  ).toEqual([
    "The workers and calls of N2 are missing: no answer.",
    "Only the first 0 workers are listed.",
  ]);
});

test("only a worker that is named by its address gets a hint", () => {
  const hintOf = (name: string) => hintAtUnnamedWorkers([stub({ name, addresses: ["host"] })]);

  expect([hintOf("host"), hintOf("own")]).toEqual([
    expect.stringContaining("several processes"),
    undefined,
  ]);
});

// Method: whole nodes under virtual time start with faults present; see `ColdStartSimulation`.
// `make sim KIND=cold-starts` draws other plans.
import { expect, test } from "vitest";
import { ColdStartSimulation } from "./cold-starts/cold-start-simulation.ts";
import { drawPlan, type Plan } from "./cold-starts/faults.ts";

async function countPaid(machines: number, stop: Plan["stop"], ...faults: Plan["faults"]) {
  return (await new ColdStartSimulation(1, { plan: { machines, stop, faults } }).run()).paid;
}

test("no call is early or doubled when one clock of three is behind, and a machine boots late", async () => {
  expect(await countPaid(3, "power-cut", ["clock-behind", 1], ["late-machine", 2])).toBe(96);
});

test("one wrong clock does not beat two right ones while two machines of five boot late", async () => {
  const late = [3, 4].map((machine) => ["late-machine", machine] as const);

  expect(await countPaid(5, "power-cut", ["clock-behind", 1], ...late)).toBe(96);
});

test("all keys are served when a node starts with a disk that fails reads", async () => {
  expect(await countPaid(3, "power-cut", ["failing-reads", 0])).toBe(96);
});

test("300 waiting calls run after a stop of hours, although Stet starts before the worker", async () => {
  expect(await countPaid(3, "long")).toBe(372);
});

test("a hundred seeds start a cluster with each of the 17 faults, and most have two", () => {
  const plans = Array.from({ length: 100 }, (_, seed) => drawPlan(seed));

  const atStart = plans.filter(({ stop }) => stop !== "none").flatMap(({ faults }) => faults);

  expect(new Set(atStart.map(([name]) => name)).size).toBe(17);
  expect(plans.filter(({ faults }) => faults.length === 2).length).toBeGreaterThan(50);
});

import { expect, test } from "vitest";
import type { DeploymentId } from "#core/model/index";
import { Incidents } from "#runtime/invoker/culprits/incidents";
import { DEPLOYMENT } from "../fake-node.ts";
import { fakeTime } from "../parts.ts";

/** Probes get these answers in turn, and then find the deployment up. */
function start(...answers: boolean[]) {
  const time = fakeTime();
  const probes: number[] = [];
  const probe = async () => answers[probes.push(time.elapsedMs()) - 1] ?? true;
  const incidents = new Incidents({ ...time, probe }, time.deadlines);
  const lose = async (lifetimeMs: number, silentMs = 0) => {
    const incident = incidents.add(DEPLOYMENT, lifetimeMs, silentMs)();
    await time.passSlowly(250);
    return incident;
  };
  return { ...time, incidents, probes, lose };
}

test.each([
  [249, 1_351, 151, [], { count: 2, oldestMs: 1_351, isCrash: true }],
  [249, 1_350, 151, [], { isCrash: false }],
  [249, 1_351, 150, [false, false], { isCrash: false }],
  [250, 7, 0, [false, false, false], { count: 1, oldestMs: 7, isCrash: true, watchedMs: 0 }],
])(
  "%i ms after a loss at the age of 1 s, one at %i ms (silent for %i) and the probes %j show %j",
  async (gapMs, ageMs, silentMs, answers: boolean[], expected) => {
    const { incidents, lose, pass } = start(...answers);
    incidents.add(DEPLOYMENT, 1_000, 0);
    pass(gapMs);

    expect(await lose(ageMs, silentMs)).toMatchObject(expected);
  },
);

test("suspects share three probes, and send none for 500 ms after a failed one", async () => {
  const { incidents, probes, pass, deadlines } = start(true, true, true, false);
  const isUp = () => incidents.isUp(DEPLOYMENT);
  expect([await Promise.all([isUp(), isUp()]), await isUp()]).toEqual([[true, true], false]);
  pass(499);
  expect(isUp()).toBeUndefined();

  pass(1);

  expect([await isUp(), probes.length, deadlines.size]).toEqual([true, 7, 0]);
});

test.each([
  [999, undefined],
  [1_000, true],
])("after losses at %i other deployments, one that was down is up: %s", async (count, isUp) => {
  const { incidents } = start(false);
  await incidents.isUp(DEPLOYMENT);

  for (let index = 0; index < count; index++) incidents.add(`${index}` as DeploymentId, 0, 0);

  expect(await incidents.isUp(DEPLOYMENT)).toBe(isUp);
});

test.each([
  [101, 200, 1_900],
  [100, 0, 0],
])(
  "a watch counts for an attempt that began within a second of it: age %i",
  async (ageMs, watchedMs, calmMs) => {
    const { incidents, probes, passSlowly, lose } = start(true, true, false);
    for (const durationMs of [1_000, 1]) incidents.watch(DEPLOYMENT, durationMs);

    await passSlowly(2_000, 100);

    expect(probes).toEqual([0, 100, 200, 700, 800, 900]);
    expect(await lose(ageMs)).toMatchObject({ watchedMs, calmMs });
  },
);

test("a watch can begin again, and ends when the invoker closes", async () => {
  const { incidents, probes, passSlowly } = start();
  incidents.watch(DEPLOYMENT, 1);
  await passSlowly(100);

  incidents.watch(DEPLOYMENT, 1_000);
  incidents.close();
  await passSlowly(100);

  expect(probes).toEqual([0, 100]);
});

test("without a probe, nothing is watched or known", async () => {
  const { clock, deadlines, passSlowly } = fakeTime();
  const incidents = new Incidents({ clock }, deadlines);

  incidents.watch(DEPLOYMENT, 1_000);
  await passSlowly(0);

  expect([incidents.isUp(DEPLOYMENT), deadlines.size]).toEqual([undefined, 0]);
});

import { expect, test } from "vitest";
import { type Feature, FeatureOpener, runEveryStep } from "#node/feature";
import { openEvents } from "#node/features/events";

const FAILURE = new Error("cannot open");

test("if one feature fails to open, the node hears of those beside it, also of a slow one", async () => {
  const [quick, slow] = [{ close: () => undefined }, { close: () => undefined }];
  const heard: Feature[] = [];

  const { opened } = new FeatureOpener({}, (feature) => heard.push(feature)).open({
    quick: () => quick,
    broken: () => Promise.reject(FAILURE),
    slow: () => new Promise<Feature>((resolve) => setImmediate(resolve, slow)),
  });

  await expect(opened).rejects.toBe(FAILURE);
  expect(heard).toEqual([quick, slow]);
});

test("a stop runs the steps after one that fails, and rejects with the first error", async () => {
  const done: string[] = [];

  const stopping = runEveryStep([
    () => Promise.reject(FAILURE),
    () => void done.push("store"),
    () => Promise.reject(new Error("later")),
    () => void done.push("ports"),
  ]);

  await expect(stopping).rejects.toBe(FAILURE);
  expect(done).toEqual(["store", "ports"]);
});

test("events close although their service has failed to load", async () => {
  const watch = () => () => undefined;
  const logger = {
    child() {
      throw FAILURE;
    },
  };
  const events = await openEvents({
    world: { clock: { nowMs: () => 0 } },
    logger,
    cluster: { metadata: { watch }, membership: { watch } },
    metrics: { events: {}, limits: { refusals: { retain: () => undefined } } },
    conditions: { replace: () => undefined },
    registry: {
      view: () => ({
        document: { deployments: [] },
        latestRevisions: () => [],
        callableServices: () => [],
        appBounds: new Map(),
      }),
      onChange: watch,
    },
    host: { rules: {}, updateRules: () => undefined },
    released: () => undefined,
    rules: { registry: { onChange: watch, view: () => ({ rules: [], pausedQueues: [] }) } },
  } as unknown as Parameters<typeof openEvents>[0]);
  await expect(events.routeServices.events()).rejects.toBe(FAILURE);

  await expect(events.close()).resolves.toBeUndefined();
});

// Method: whole nodes under virtual time play the scenes of the product's simulation, each alone.
import { expect, test } from "vitest";
import type { BackupStatus } from "#core/api-types/backups";
import type { ReleaseReply } from "#core/api-types/releases";
import type { Feature } from "./product/feature.ts";
import { GROUP_FEATURES } from "./product/features/groups.ts";
import { ENDINGS, expectSidesKept, isNewPath, NEW_URI } from "./product/features/release-scenes.ts";
import { RELEASE_FEATURES } from "./product/features/releases.ts";
import { Plan } from "./product/plan.ts";
import { Run } from "./product/run.ts";

/** Its plan has every feature of the table that it is given. */
const SEED = 100;
const BACKUP = { intervalMs: undefined, archiveIntervalMs: undefined };

async function startRelease(release: object = { percent: 50 }, more: readonly Feature[] = []) {
  const run = new Run(SEED, new Plan(SEED, [...RELEASE_FEATURES, ...more]), "", {});
  await run.startCluster({ backup: BACKUP });
  const ask = <Reply>(line: string, json?: object) => run.settle(run.administer<Reply>(line, json));
  const { id } = await ask<{ id: string }>("POST /deployments", { uri: NEW_URI, release });
  return { run, id, ask, describe: () => ask<ReleaseReply>(`GET /stet/releases/${id}`) };
}

/** Returns the id of the call, once its first attempt is over. */
async function send(run: Run, route: string): Promise<string> {
  const { text } = await run.settle(
    run.ask("ingress", `POST /restate/send/${route}`, { json: null }),
  );
  await run.settle(run.pause(200));
  return JSON.parse(text).invocationId;
}

const kill = (run: Run, id: string) =>
  run.settle(run.ask("admin", `PATCH /invocations/${id}/kill`));

test("calls and sends stay on the side of their caller, also after a crash of the leader", async () => {
  const { run, describe } = await startRelease();

  await expectSidesKept(run, async () => {
    for (const server of run.bank.cluster.servers) server.crash();
    await run.world.runFor(100);
  });

  // The counts began anew, with the delayed sends, and these have reached both sides.
  await run.settle(run.pause(5_000));
  const quotes = (await describe()).figures?.find(({ handler }) => handler === "Pricing/quote");
  expect([quotes?.new.succeeded, quotes?.old.succeeded]).not.toContain(0);
  expect(quotes).toBeDefined();
});

test.for([
  "a late failure",
  "a failing singleton",
  "a singleton's failing callee",
  "a warning of health",
] as const)("%s ends a release", async (ending) => {
  const { run, id, describe } = await startRelease();

  await ENDINGS[ending](run, id);

  expect((await describe()).state).toBe("rolled-back");
});

test("a failing singleton is the reason, although failing calls were killed on its side", async () => {
  let stuckCount = 0;
  let oldCount = 0;
  const earlier: Feature = {
    name: "earlier calls",
    prepare: (plan) => plan.addHandler("Checkout", "earlier"),
    handlers: () => ({
      async "Checkout/earlier"(attempt) {
        if (isNewPath(attempt.path)) {
          stuckCount++;
          attempt.fail();
        }
        const target = { service: "Pricing", handler: "load" };
        for (let sent = 0; sent < 30; sent++) await attempt.send(target, null);
        oldCount++;
      },
    }),
  };
  const { run, id, describe } = await startRelease({ percent: 50 }, [earlier]);
  const untilSecond = (second: number) =>
    run.settle(run.pause(60_000 - ((run.world.wallMs - second * 1_000) % 60_000)));
  // The new side's last successes stop being recent ten seconds after the failures begin.
  await untilSecond(52);
  await expectSidesKept(run, async () => {});
  await untilSecond(50);
  while (stuckCount < 5 || oldCount === 0) {
    await kill(run, await send(run, "Checkout/earlier"));
  }

  await ENDINGS["a failing singleton"](run, id);

  expect((await describe()).history.at(-1)?.reason).toContain("holds up all other calls");
});

test("a failing singleton that is killed no longer counts against a release", async () => {
  const broken: Feature = {
    name: "broken singleton",
    prepare: (plan) => plan.addHandler("Checkout", "broken", { "stet.singleton": "join" }),
    handlers: () => ({ "Checkout/broken": async (attempt) => attempt.fail() }),
  };
  const { run, id, ask, describe } = await startRelease({ percent: 99, auto_rollback: false }, [
    broken,
  ]);
  await run.settle(run.pause(1_000));
  const call = await send(run, "Checkout/broken");
  await run.settle(run.pause(70_000));
  expect((await describe()).waits_for).toContain("holds up all other calls");

  await kill(run, call);
  await ask(`PATCH /stet/releases/${id}`, { auto_rollback: true });
  await run.settle(run.pause(5_000));

  expect((await describe()).state).toBe("running");
});

test("one bad input to a singleton that the next call replaces ends no release", async () => {
  const replace = GROUP_FEATURES.filter(({ name }) => name === "replace");
  const { run, describe } = await startRelease({ percent: 95 }, replace);
  await run.settle(run.pause(1_000));

  await run.settle(run.ask("ingress", "POST /restate/send/Pages/render", { json: null }));
  await run.settle(run.pause(60_000));

  const { state, figures } = await describe();
  expect([state, figures?.[0]?.new.failed]).toEqual(["running", 1]);
});

test("a restored release takes no step until an operator sets its steps again", async () => {
  const { run, id, ask, describe } = await startRelease({
    steps: [50],
    step_time: "1s",
    min_calls: 1,
  });
  await ask("POST /stet/cluster/backups.create", {});
  while ((await ask<BackupStatus>("POST /stet/cluster/backups.status", {})).last === undefined)
    await run.settle(run.pause(500));
  await ask(`POST /stet/releases/${id}/roll-back`, {});
  const { store, cluster } = run.bank;
  for (const server of cluster.servers) server.crash();
  const wish = { restoreBackup: "latest", wallMs: run.world.wallMs };
  await run.startCluster({ store, backup: BACKUP, restore: { ...wish, restore: "paused" } });

  const report = await ask("POST /stet/cluster/cluster.restored", {});
  await ask("POST /stet/cluster/cluster.release", {});
  await ask(`PATCH /stet/releases/${id}`, { max_slowdown: 3 });
  await expectSidesKept(run);
  await run.settle(run.pause(10_000));
  const held = await describe();
  await ask(`PATCH /stet/releases/${id}`, { steps: [50] });
  await run.settle(run.pause(5_000));

  expect([report, held, await describe()]).toMatchObject([
    { notes: [expect.stringContaining(`stet releases set ${id} --steps 50%`)] },
    { state: "running", waits_for: expect.stringContaining("the cluster was restored") },
    { state: "promoted" },
  ]);
});

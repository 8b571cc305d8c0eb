// Method: whole nodes under virtual time. Two services have the same unfinished work when their
// cluster is restored paused; they are released one after the other, while machines restart.
import { expect, test } from "vitest";
import { RETENTION_MS, ReleaseDrill, SERVICES, type Service } from "./nodes/release-drill.ts";

const LATER_MS = 60_000;
const RELEASE = "POST /stet/cluster/cluster.releaseServices";
/** What each service had left to do at the moment of the snapshots. */
const restoredWork = (service: Service) =>
  ["delayed", "running", "scheduled", "sleeping"].map((name) => `${service} ${name}`);

async function restoredDrill(seed: number): Promise<ReleaseDrill> {
  const drill = new ReleaseDrill(seed);
  await drill.start();
  for (const service of SERVICES) {
    await drill.send(service, { name: "done" });
    await drill.send(service, { name: "sleeping", sleepMs: LATER_MS });
    await drill.send(service, { name: "delayed" }, LATER_MS);
    await drill.schedule(service, { name: "scheduled" }, LATER_MS / 2);
  }
  await drill.world.runFor(5_000);
  drill.deployment.faults.isDown = true;
  for (const service of SERVICES) await drill.send(service, { name: "running" });
  await drill.restorePaused();
  drill.deployment.faults.isDown = false;
  return drill;
}

test.each([
  ["under the leaders that saw the release", false],
  ["across restarts and new leaders", true],
])("a released service does all its work and a held one none, %s", async (_, restarts) => {
  const drill = await restoredDrill(restarts ? 2 : 1);
  const restored = await drill.stored("Bank");
  const kinds = [...restored.values()].map(({ kind }) => kind).sort();
  expect(kinds).toEqual(["completed", "invoked", "scheduled", "suspended"]);

  await drill.ask("admin", RELEASE, { services: ["Program"] });
  await drill.world.runFor(1_000);
  await drill.send("Program", { name: "new", sleepMs: 5_000 });
  if (restarts) await drill.restartEach();
  await drill.world.runFor(2 * LATER_MS + 2 * RETENTION_MS);

  expect(drill.ended).toEqual([...restoredWork("Program"), "Program new"].sort());
  expect(await drill.stored("Program")).toEqual(new Map());
  expect(await drill.stored("Bank")).toEqual(restored);

  // A call to the held service waits, and runs once with the rest of its work.
  await drill.send("Program", { name: "caller", calls: "callee" });
  await drill.world.runFor(5_000);
  if (restarts) await drill.restartEach();
  expect(drill.attempted).toEqual(new Set(["Program"]));
  const before = drill.ended;

  if (restarts) await drill.ask("admin", "POST /stet/cluster/cluster.release", {});
  else await drill.ask("admin", RELEASE, { services: ["Bank"] });
  await drill.world.runFor(2 * RETENTION_MS);

  const since = [...restoredWork("Bank"), "Bank callee", "Program caller"];
  expect(drill.ended).toEqual([...before, ...since].sort());
  expect(await drill.stored("Bank")).toEqual(new Map());
});

test("operators and callers are told what is held, and what to do", async () => {
  const drill = await restoredDrill(3);
  const idOf = async (service: Service) =>
    [...(await drill.stored(service))].find(
      ([, { metadata }]) => metadata.idempotencyKey === "done",
    )?.[0];
  const attach = async (service: Service) =>
    drill.ask("ingress", `GET /restate/invocation/${await idOf(service)}/attach`);
  const refusal = (status: number, words: string) => ({
    status,
    body: { message: expect.stringContaining(words) },
  });

  expect(await drill.ask("admin", RELEASE, { services: ["Bank", "progam"] })).toMatchObject(
    refusal(404, '"progam", so nothing was resumed. Did you mean Program?'),
  );
  expect(await drill.ask("admin", RELEASE, { services: ["Shop"] })).toMatchObject(
    refusal(404, "Registered: Account, Bank, "),
  );
  for (const services of [[], "Bank", [1], undefined]) {
    expect(await drill.ask("admin", RELEASE, { services })).toMatchObject(refusal(400, "names"));
  }
  expect(
    await drill.ask("admin", "POST /stet/cluster/cluster.release", { services: ["Bank"] }),
  ).toMatchObject(refusal(400, "cluster.releaseServices"));

  const released = await drill.ask("admin", RELEASE, { services: ["Program", "Flow"] });
  await drill.world.runFor(2_000);

  const pause = { released: ["Flow", "Program"], held: ["Account", "Bank", "Ledger", "Resolver"] };
  expect(released).toEqual({ status: 200, body: { wasPaused: true, pause } });
  expect((await drill.ask("admin", "GET /stet/cluster")).body.pause).toEqual(pause);
  const held = refusal(503, '"stet cluster resume Bank"');
  expect(await drill.ask("ingress", "POST /Bank/transfer", { name: "x" })).toMatchObject(held);
  expect(await attach("Bank")).toMatchObject(held);
  expect(await attach("Program")).toEqual({ status: 200, body: "done" });
  for (const { problems } of drill.cluster.servers) {
    expect(problems).toContainEqual(expect.stringContaining("resumed so far: Flow, Program"));
  }

  await drill.ask("admin", "POST /stet/cluster/cluster.release", {});
  await drill.world.runFor(2_000);

  expect((await drill.ask("admin", "GET /stet/cluster")).body.pause).toBeUndefined();
  expect((await drill.ask("admin", RELEASE, { services: ["Bank"] })).body).toEqual({
    wasPaused: false,
  });
});

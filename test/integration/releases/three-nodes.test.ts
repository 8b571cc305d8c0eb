// Gradual releases on three processes that encrypt and keep an audit log. The tests run in order.
import { randomBytes, randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { ReleaseReply } from "#core/api-types/releases";
import { exchange, PATIENTLY, Receiver } from "#fixtures/webhooks";
import { TestCluster } from "../../faults/failover/cluster.ts";
import { createNetwork } from "../../faults/failover/network.ts";
import { serveVersion, type Version } from "../../faults/releases/versions.ts";

const KEYS = Array.from({ length: 60 }, (_, number) => `key-${number}`);
const folder = mkdtempSync(join(tmpdir(), "releases-"));
const receiver = new Receiver();
let cluster: TestCluster;
let [old, bad, good] = [] as unknown as [Version, Version, Version];

beforeAll(async () => {
  const keyFile = join(folder, "master.key");
  writeFileSync(keyFile, randomBytes(32).toString("base64"), { mode: 0o600 });
  const environment = { AUDIT__ENABLE: "true", ENCRYPTION__MASTER_KEY_FILE: keyFile };
  const network = await createNetwork(3);
  cluster = await TestCluster.start({
    target: "stet",
    network,
    nodeCount: 3,
    partitionCount: 3,
    environment,
  });
  const serve = (name: string) => serveVersion(name, network.deploymentHost);
  [old, bad, good] = [await serve("old"), await serve("bad"), await serve("good")];
  await cluster.register(old.uri);
  await receiver.listen();
  await admin("PUT", "stet/events/destinations/team", { url: receiver.urlOf("team") });
  const on = ["paused", "promoted", "rolled-back"];
  await admin("PUT", "stet/events/rules/all", { destination: "team", service: "*", on });
}, 120_000);

afterAll(async () => {
  await cluster?.dispose();
  for (const each of [old, bad, good, receiver]) each?.close();
  rmSync(folder, { recursive: true });
});

const livingNodes = () => cluster.nodes.filter(({ process }) => process.isRunning);

function admin(method: string, path: string, body?: unknown) {
  return exchange(method, `http://${livingNodes()[0]?.addresses.admin}/${path}`, body);
}

async function call(path: string): Promise<unknown> {
  const headers = { "idempotency-key": randomUUID() };
  for (let tries = 0; ; tries++) {
    const nodes = livingNodes();
    const url = `http://${nodes[tries % nodes.length]?.addresses.ingress}/${path}`;
    const answer = await exchange("POST", url, undefined, headers).catch(() => undefined);
    if (answer !== undefined && answer.status < 500) return answer.json;
    await sleep(20);
  }
}

const callCarts = () => Promise.all(KEYS.map((key) => call(`Cart/${key}/which`)));
const releaseOf = async (id: string): Promise<ReleaseReply> =>
  (await admin("GET", `stet/releases/${id}`)).json;
const eventsOf = (type: string) =>
  [
    ...new Map(
      receiver.at("team").map((each) => [each.headers["webhook-id"], JSON.parse(each.body)]),
    ).values(),
  ].filter((each) => each.type === type);

test("keys keep their side through a failover, and failing code is then rolled back", async () => {
  const registered = await admin("POST", "deployments", { uri: bad.uri, release: { percent: 50 } });
  const { id } = registered.json;
  const { at } = registered.json.release.history[0];
  await expect
    .poll(() => Date.now() > Date.parse(at) && releaseOf(id), PATIENTLY)
    .toMatchObject({ state: "running" });
  const sides = await callCarts();
  expect(new Set(sides)).toEqual(new Set(["old", "bad"]));
  const newCount = sides.filter((side) => side === "bad").length;
  expect((await releaseOf(id)).figures?.[0]).toMatchObject({
    new: { failed: 0, succeeded: newCount },
  });

  const keeper = (await cluster.leaders()).get(0) ?? 0;
  cluster.signal(keeper, "SIGKILL");
  await cluster.exited(keeper);
  expect(await callCarts()).toEqual(sides);

  bad.isFailing = true;
  const answers = await Promise.all(Array.from({ length: 200 }, () => call("Shop/which")));

  // Those that failed had recorded no step, so their next attempt went to the old deployment.
  expect(new Set(answers)).toEqual(new Set(["old"]));
  const { state, history } = await releaseOf(id);
  expect([state, history[1]]).toMatchObject([
    "rolled-back",
    { by: "stet", figures: { handler: "Shop/which", new: { succeeded: 0 } } },
  ]);
  await expect
    .poll(() => eventsOf("release.rolled_back"), PATIENTLY)
    .toMatchObject([
      {
        data: {
          rule: "all",
          deployment_id: id,
          by: "stet",
          reason: history[1]?.reason,
          figures: history[1]?.figures,
        },
      },
    ]);
  const query =
    "SELECT identity, target, details FROM sys_audit WHERE operation = 'roll_back_release'";
  await expect
    .poll(async () => (await admin("POST", "query", { query })).json.rows, PATIENTLY)
    .toEqual([
      {
        identity: "the cluster",
        target: id,
        details: expect.stringMatching(/"new":"calls=\d+ failed=\d+/),
      },
    ]);
}, 180_000);

test("good code takes its steps, and is promoted", async () => {
  const release = { steps: [30, 60, 100], step_time: "1s", min_calls: 10, max_slowdown: 1_000 };
  const { id } = (await admin("POST", "deployments", { uri: good.uri, release })).json;
  const rounds: unknown[][] = [];

  while ((await releaseOf(id)).state === "running") {
    rounds.push(await callCarts());
    await sleep(400);
  }

  expect((await releaseOf(id)).history.map(({ percent, by }) => `${percent} ${by}`)).toEqual([
    "30 operator",
    "60 stet",
    "100 stet",
  ]);
  const wentBack = KEYS.filter((_, at) =>
    rounds
      .map((each) => each[at])
      .join()
      .includes("good,old"),
  );
  expect(wentBack).toEqual([]);
  await expect.poll(async () => new Set(await callCarts()), PATIENTLY).toEqual(new Set(["good"]));
  await expect
    .poll(() => eventsOf("release.promoted"), PATIENTLY)
    .toMatchObject([{ data: { deployment_id: id } }]);
}, 180_000);

test("each pause of an invocation sends an event with its error", async () => {
  const { invocationId } = (await call("Stuck/fail/send")) as { invocationId: string };
  const error = { code: 500, message: "out of stock" };
  const event = { data: { invocation_id: invocationId, service: "Stuck", handler: "fail", error } };
  await expect.poll(() => eventsOf("invocation.paused"), PATIENTLY).toMatchObject([event]);

  await admin("PATCH", `invocations/${invocationId}/resume`);

  await expect.poll(() => eventsOf("invocation.paused"), PATIENTLY).toMatchObject([event, event]);
}, 180_000);

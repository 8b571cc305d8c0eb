// Method: three whole nodes under virtual time. Clients of a load balancer reach another node with
// each request, and find their operation all the same.
import { expect, test } from "vitest";
import type { BulkOperationStatus } from "#core/api-types/bulk";
import { SimCluster } from "./nodes/sim-cluster.ts";
import { SimDeployment } from "./nodes/sim-deployment.ts";
import { SimLedger } from "./nodes/sim-ledger.ts";
import { SimWorld } from "./sim-world.ts";

const UNKNOWN = [
  "inv_10T5Thwsbi8d73JTiMvLLLP4u31RXredv7",
  "inv_11eTNWGWiUdx1mcYfQ3I1kOhYoTGX78YGA",
  "inv_14FVlpRf1A8F5egfaax1k9s1JB5rFYqgc1",
];

test("an operation can be looked at, stopped and followed up at every node", async () => {
  const world = new SimWorld(1);
  const ledger = new SimLedger(world);
  const deployment = new SimDeployment(world, {}, () => () => {
    throw new Error("Nothing is called here");
  });
  const cluster = new SimCluster({ world, random: world.random.fork(), ledger, deployment });
  world.afterEvent = () => cluster.check();
  await cluster.start(3);
  const ask = async (server: number, method: string, path = "", json?: unknown) => {
    const request = { port: "admin", method, path: `/stet/operations${path}`, json } as const;
    const answer = await world.settle(
      cluster.servers[server]?.ask(request) ?? Promise.resolve(undefined),
    );
    const { status = 0, body } = answer ?? {};
    return { status, json: JSON.parse(new TextDecoder().decode(body)) as BulkOperationStatus };
  };

  const { json: begun } = await ask(0, "POST", "", { verb: "kill", ids: UNKNOWN, per_second: 1 });
  await world.runFor(1_500);
  const seen = await ask(1, "GET", `/${begun.id}`);
  const stopped = await ask(2, "DELETE", `/${begun.id}`);
  await world.runFor(2_000);
  const next = await ask(1, "POST", "", { verb: "cancel", failed_in: begun.id });
  await world.runFor(2_000);
  const listed = await ask(2, "GET");

  expect([seen.status, seen.json.state, stopped.status]).toEqual([200, "running", 200]);
  expect(next.json.matching).toBe(seen.json.tried);
  const { operations } = listed.json as unknown as {
    readonly operations: readonly BulkOperationStatus[];
  };
  expect(operations.map(({ id, state }) => [id, state])).toEqual([
    [next.json.id, "done"],
    [begun.id, "stopped"],
  ]);
  const nowhere = await ask(0, "GET", "/op_9_00");
  expect(nowhere.status).toBe(404);
});

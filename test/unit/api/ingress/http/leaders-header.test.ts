import { expect, test } from "vitest";
import type { RouteEnvironment } from "#api/ingress/http/environment";
import { Harness } from "../support.ts";

const ASKING = { headers: ["stet-leaders", "?1"] };

function nodeThatKnows(leaders: (number | undefined)[], limits?: RouteEnvironment["limits"]) {
  const knownLeaders = { nodeId: 2, byPartition: () => leaders };
  return new Harness({ environment: { knownLeaders, limits } });
}

test.each(["/Echo/echo", "/Echo/echo/send"])("%s names the leaders on request", async (path) => {
  const node = nodeThatKnows([1, 2, undefined, 3]);

  const unasked = await node.send("POST", path);
  const asked = await node.send("POST", path, ASKING);

  expect(unasked.headers.has("stet-leaders")).toBe(false);
  expect(asked.headers.get("stet-leaders")).toBe("node=2; leaders=1,2,0,3");
  expect(node.partitions.lastInvocation.headers.flat()).not.toContain("stet-leaders");
});

test.each([
  ["a restricted token", nodeThatKnows([1, 2], { services: ["Echo"] })],
  ["more than 1,024 partitions", nodeThatKnows(Array(1_025).fill(1))],
])("a call with %s succeeds without the header", async (_name, node) => {
  const { status, headers } = await node.send("POST", "/Echo/echo", ASKING);

  expect([status, headers.has("stet-leaders")]).toEqual([200, false]);
});

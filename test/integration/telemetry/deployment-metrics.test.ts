// What an autoscaler reads of a real node with one slot, while two versions take calls.
import { once } from "node:events";
import { createServer, type Http2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { parseScrape } from "./scrape.ts";

const WORK = "stet_deployment_invocations";
const SHARE = "stet_release_share_ratio";
const NONE = { ready: 0, running: 0, awaiting: 0, "backing-off": 0 };
const PATIENCE = { timeout: 60_000 };

let node: NodeProcess;
const servers: Http2Server[] = [];
const gate = Promise.withResolvers<void>();
const ids = { old: "", new: "" };

const desk = restate.object({
  name: "Desk",
  options: { inactivityTimeout: 600_000 },
  handlers: {
    work: (context: restate.ObjectContext) => context.run(() => gate.promise),
    begin: async (context: restate.ObjectContext) => {
      await context.run(() => "recorded");
      await context.awakeable().promise;
    },
  },
});

async function serve(): Promise<string> {
  const handler = restate.createEndpointHandler({ services: [desk], logger: () => {} });
  const server = createServer(handler).listen(0, "127.0.0.1");
  servers.push(server);
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

async function ask(method: string, url: string, json?: unknown): Promise<Record<string, string>> {
  const headers = { "content-type": "application/json", accept: "application/json" };
  const response = await fetch(url, { method, headers, body: JSON.stringify(json ?? {}) });
  const text = await response.text();
  expect(response.ok, text).toBe(true);
  return JSON.parse(text || "{}");
}

async function seriesOf(family: string, id: string) {
  const scrape = parseScrape(await (await fetch(`${node.node}/metrics`)).text());
  return [...(scrape.get(family) ?? [])].filter(([key]) => key.includes(`deployment="${id}"`));
}

async function workOf(id: string) {
  const series = await seriesOf(WORK, id);
  return Object.fromEntries(series.map(([key, value]) => [/state="(.*?)"/.exec(key)?.[1], value]));
}

const expectWork = (id: string, counts: Partial<typeof NONE>) =>
  expect.poll(() => workOf(id), PATIENCE).toEqual({ ...NONE, ...counts });

beforeAll(async () => {
  const settings = { WORKER__INVOKER__CONCURRENT_INVOCATIONS_LIMIT: "1" };
  node = await NodeProcess.start({ name: "scaled", settings });
});

afterAll(async () => {
  gate.resolve();
  await node.dispose();
  for (const server of servers) server.close();
});

test("an idle deployment reports zeros, under its address without the query", async () => {
  const uri = await serve();
  const { id = "" } = await ask("POST", `${node.admin}/deployments`, { uri: `${uri}?key=secret` });
  ids.old = id;

  expect(await workOf(ids.old)).toEqual(NONE);
  for (const [key] of await seriesOf(WORK, ids.old)) expect(key).toContain(`address="${uri}"`);
});

test("calls count for their side, their pin or nothing, as they will run", async () => {
  const { invocationId } = await ask("POST", `${node.ingress}/Desk/p/begin/send`);
  const change = (verb: string) =>
    ask("PATCH", `${node.admin}/invocations/${invocationId}/${verb}`);
  await expectWork(ids.old, { awaiting: 1 });
  await change("pause");
  await expectWork(ids.old, {});
  // The second and third call are queued behind their key.
  for (const key of ["a", "a", "a", "b", "c", "d", "e"])
    await ask("POST", `${node.ingress}/Desk/${key}/work/send`);
  await expectWork(ids.old, { running: 1, ready: 4 });

  const registration = { uri: await serve(), release: { percent: 25 } };
  ids.new = `${(await ask("POST", `${node.admin}/deployments`, registration))["id"]}`;
  await expectWork(ids.new, { ready: 1 });
  expect((await seriesOf(SHARE, ids.new)).map(([, value]) => value)).toEqual([0.25]);

  await ask("POST", `${node.admin}/stet/releases/${ids.new}/promote`);
  await change("resume");
  await expectWork(ids.old, { running: 1, ready: 1 });
  await expectWork(ids.new, { ready: 4 });
  expect(await seriesOf(SHARE, ids.new)).toEqual([]);
});

test("the series of a deployment go when it is removed", async () => {
  await fetch(`${node.admin}/deployments/${ids.old}?force=true`, { method: "DELETE" });

  await expect.poll(() => workOf(ids.old), PATIENCE).toEqual({});
});

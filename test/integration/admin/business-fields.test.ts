// What rows say they are about, with a real node and the metadata of the SDK.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { expect, onTestFinished, test } from "vitest";
import type { InvocationList } from "#core/api-types/lists";
import { NodeProcess } from "#fixtures/node-process";

/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 60_000;

const shop = restate.service({
  name: "Shop",
  metadata: { "stet.about": "order=$.order.id" },
  handlers: {
    label: restate.handlers.handler(
      { metadata: { "stet.about": "item=items[0]" } },
      async (_context: restate.Context, _order: unknown) => ({ label: "N-4417" }),
    ),
  },
});

function send(method: string, url: string, body: unknown): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return fetch(url, { method, headers, body: JSON.stringify(body) });
}

test("rows have the fields that code and operators name", async () => {
  const handler = restate.createEndpointHandler({ services: [shop], logger: () => {} });
  const deployment = createServer(handler).listen(0, "127.0.0.1");
  await once(deployment, "listening");
  const node = await NodeProcess.start({ settings: { DEFAULT_NUM_PARTITIONS: "1" } });
  onTestFinished(() => node.dispose().finally(() => deployment.close()));
  const uri = `http://127.0.0.1:${(deployment.address() as AddressInfo).port}`;
  await send("POST", `${node.admin}/deployments`, { uri });
  const order = { order: { id: 88121 }, items: ["sofa"], sum: 12 };
  await send("POST", `${node.ingress}/Shop/label`, order);
  const find = async () => {
    const answer = await fetch(`${node.admin}/stet/invocations?about=true&show=contains:n-4417`);
    return ((await answer.json()) as InvocationList).invocations;
  };
  const item = { name: "item", value: "sofa" };

  await expect.poll(find, { timeout: TIMEOUT_MS }).toMatchObject([
    {
      about: [item, { name: "order", value: "88121" }],
      result: '{"label":"N-4417"}',
      found: { in: "result", text: '…"label":"N-4417"}' },
    },
  ]);
  const refused = await send("PATCH", `${node.admin}/services/Shop`, { about: "sum, items[" });
  expect(await refused.text()).toContain("is no field");
  await send("PATCH", `${node.admin}/services/Shop`, { about: "sum" });
  expect(await find()).toMatchObject([{ about: [item, { name: "sum", value: "12" }] }]);
});

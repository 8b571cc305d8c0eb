/** The same services and calls on both servers, so that both have the same to show. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeProcess } from "../../fixtures/node-process.ts";
import { couriers } from "../../product/console/sample/services.ts";

/** Ids of invocations that pages are opened for. */
export type Ids = Readonly<
  Record<"paid" | "failing" | "queued" | "asleep" | "refused" | "delayed" | "paused", string>
>;

/** Registers the shop with a server, and makes calls that end up in every state. */
export async function live({ admin, ingress }: NodeProcess, uri: string): Promise<Ids> {
  await request("POST", `${admin}/deployments`, { uri });
  const send = async (path: string, input?: unknown, query = ""): Promise<string> => {
    const answer = await request("POST", `${ingress}/${path}/send${query}`, input);
    return (answer as { readonly invocationId: string }).invocationId;
  };
  const paid = await send("Checkout/o-17/pay", "o-17");
  await request("GET", `${ingress}/restate/invocation/${paid}/attach`);
  const failing = await send("Payments/refund", "o-2301");
  const asleep = await send("Inventory/sofa/recount");
  const queued = await send("Inventory/sofa/reserve", 1);
  const refused = await send("Orders/check", { id: "o-2400", lines: [] });
  const delayed = await send("Orders/check", { id: "o-2401", lines: [1] }, "?delay=1h");
  await send("Signup/ada/run", "ada@example.com");
  const paused = await send("Orders/ship", { id: "s3" });
  while (!couriers.has("s3")) await sleep(50);
  couriers.delete("s3");
  await request("PATCH", `${admin}/invocations/${paused}/pause`);
  await request("PUT", `${admin}/limits/rules`, {
    rules: [{ pattern: "shop/*", concurrency: 3, description: "Each tenant" }],
  }).catch(() => undefined);
  return { paid, failing, queued, asleep, refused, delayed, paused };
}

/** Sends JSON, and resolves with what is answered. */
export async function request(method: string, url: string, json?: unknown): Promise<unknown> {
  const response = await fetch(url, {
    method,
    headers: { accept: "application/json", "content-type": "application/json" },
    ...(json === undefined ? {} : { body: JSON.stringify(json) }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${url}: ${response.status} ${text}`);
  return text === "" ? undefined : JSON.parse(text);
}

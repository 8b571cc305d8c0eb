/** A node with the shop, and runs in every state. */

import { createOutboxTableSql } from "#connectors/postgres-outbox/table-definition";
import { NodeProcess } from "../../../fixtures/node-process.ts";
import { Postgres } from "../../../fixtures/postgres.ts";
import { orderOf, SLOW_ORDER } from "./courier.ts";
import { HOSTILE } from "./hostile.ts";
import { couriers, serveShop } from "./services.ts";

/** Ids of runs that pages are opened for. */
export interface Shop {
  readonly admin: string;
  readonly ingress: string;
  readonly postgres: Postgres;
  readonly runs: Readonly<Record<RunName, string>>;
  close(): Promise<void>;
}

type RunName =
  | "paid"
  | "waiting"
  | "failing"
  | "refused"
  | "long"
  | "hostile"
  | "queued"
  | "slow"
  | "usual"
  | "asleep";

/**
 * Starts everything, and resolves once the runs are where they should be.
 *
 * @param steps of the longest run
 */
export async function openShop(steps = 10_000): Promise<Shop> {
  const { server, uri } = await serveShop();
  const node = await NodeProcess.start({ name: "shop", settings: { AUDIT__ENABLE: "true" } });
  const { admin, ingress } = node;
  await post(`${admin}/deployments`, { uri });
  const send = async (path: string, input?: unknown): Promise<string> => {
    const answer = await post(`${ingress}/${path}/send`, input);
    return (answer as { readonly invocationId: string }).invocationId;
  };
  const attach = (id: string) => fetch(`${ingress}/restate/invocation/${id}/attach`);
  const paid = await send("Checkout/o-17/pay", "o-17");
  await attach(paid);
  const [usual = ""] = await Promise.all(
    [88_112, 88_115, 88_117, 88_119].map((id) =>
      send(`Customers/c-${id - 82_600}/order`, orderOf(id)),
    ),
  );
  await attach(usual);
  const slow = await send("Customers/c-5512/order", orderOf(SLOW_ORDER));
  const refunds = ["o-2301", "o-2302", "o-2303", "o-2304"];
  const [failing = ""] = await Promise.all(refunds.map((id) => send("Payments/refund", id)));
  const asleep = await send("Inventory/sofa/recount");
  const queue = [1, 2, 1, 4, 2].map((amount) => send("Inventory/sofa/reserve", amount));
  const [queued = ""] = await Promise.all(queue);
  const [refused = ""] = await Promise.all(
    [2400, 2401, 2402].map((id) => send("Orders/check", { id: `o-${id}`, lines: [] })),
  );
  const people = ["ada", "bob", "eve"];
  await Promise.all(people.map((name) => send(`Signup/${name}/run`, `${name}@example.com`)));
  await post(`${ingress}/Signup/ada/confirm`, "yes");
  const last = await send("Orders/ship", { id: "s2" });
  const long = await send("Orders/steps", steps);
  await send(`Inventory/${encodeURIComponent(HOSTILE.key)}/reserve`, 1);
  const hostile = await send("Orders/hostile", HOSTILE.markup);
  await bringCourier(ingress, "s2");
  const waiting = await send("Orders/ship", { id: "s3" });
  await schedule(admin);
  const postgres = await Postgres.start();
  await subscribe(admin, postgres);
  await Promise.all([attach(long), attach(hostile), attach(last), attach(slow)]);
  return {
    admin,
    ingress,
    postgres,
    runs: { paid, waiting, failing, refused, long, hostile, queued, asleep, slow, usual },
    close: async () => {
      await node.dispose();
      await postgres.dispose();
      server.close();
    },
  };
}

/** One outbox that is read, and one that is paused while rows wait. */
async function subscribe(admin: string, postgres: Postgres): Promise<void> {
  for (const table of ["returns", "newsletters"]) {
    await postgres.query(createOutboxTableSql(table) ?? "");
    const created = await post(`${admin}/subscriptions`, { source: postgres.url(table) });
    const { id } = created as { readonly id: string };
    if (table === "newsletters") await post(`${admin}/stet/subscriptions/${id}/pause`);
  }
  await postgres.query(
    "INSERT INTO newsletters (target) SELECT 'Mailer/send' FROM generate_series(1, 1200)",
  );
}

/** One schedule that waits, and one that has stopped. */
async function schedule(admin: string): Promise<void> {
  const nightly = { name: "nightly report", call: "Orders/steps", json: 3, cron: "0 3 * * *" };
  const call = { call: "Orders/check", json: { id: "stock is unknown", lines: [] } };
  const failing = { name: "check stock", ...call, every: "1s", pause_after_failures: 3 };
  await Promise.all([nightly, failing].map((each) => post(`${admin}/stet/schedules`, each)));
  for (let state = ""; state !== "stopped";) {
    await new Promise((resolve) => setTimeout(resolve, 200));
    const response = await fetch(`${admin}/stet/schedules/check%20stock`);
    ({ state } = (await response.json()) as { readonly state: string });
  }
}

/** Lets a courier come, as soon as one is waited for. */
async function bringCourier(ingress: string, order: string): Promise<void> {
  while (!couriers.has(order)) await new Promise((resolve) => setTimeout(resolve, 50));
  await post(`${ingress}/restate/awakeables/${couriers.get(order)}/resolve`, "Hermes");
}

async function post(url: string, json?: unknown): Promise<unknown> {
  const response = await fetch(url, {
    method: "POST",
    headers: { accept: "application/json", "content-type": "application/json" },
    ...(json === undefined ? {} : { body: JSON.stringify(json) }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${url}: ${response.status} ${text}`);
  return text === "" ? undefined : JSON.parse(text);
}

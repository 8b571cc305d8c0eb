// Events of handlers and rules become messages of a real broker, also while it is away.
import { expect, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { exchange, PATIENTLY, serveOrders } from "#fixtures/webhooks";
import { startBroker } from "./broker.ts";

const KEYS = ["a", "b", "c"];

test("events arrive in order per key across a restart of the broker", async ({
  onTestFinished,
}) => {
  const broker = await startBroker();
  onTestFinished(() => broker.stop());
  const node = await NodeProcess.start();
  onTestFinished(() => node.dispose());
  const deployment = await serveOrders();
  onTestFinished(deployment.close);
  const admin = (method: string, path: string, body?: unknown) =>
    exchange(method, `${node.admin}${path}`, body);
  const call = (path: string, body: unknown) =>
    exchange("POST", `${node.ingress}/Orders/${path}`, body);
  const countAll = () => Promise.all(KEYS.map((key) => call(`${key}/count`, "topic")));
  const read = async () => {
    const records = await broker.read("orders");
    const byId = records.map((each) => {
      const header = each.headers.find(([name]) => String(name) === "stet-event-id");
      return [String(header?.[1]), each] as const;
    });
    return [...new Map(byId).values()];
  };
  await broker.createTopic("orders", { partitions: 3 });
  await admin("POST", "/deployments", { uri: deployment.uri });
  await admin("POST", "/kafka-clusters", {
    name: "c",
    properties: { "bootstrap.servers": broker.address },
  });
  const kafka = { cluster: "c", topic: "orders" };
  await admin("PUT", "/stet/events/destinations/topic", { kafka, retry_max_interval: "1s" });
  await admin("PUT", "/stet/events/rules/counted", {
    destination: "topic",
    service: "Orders",
    handler: "count",
  });
  await countAll();
  await expect.poll(read, PATIENTLY).toHaveLength(2 * KEYS.length);

  await broker.kill();
  await countAll();
  await call("a/emit", { to: "topic", events: ["x".repeat(2 * 1024 * 1024)] });
  await countAll();
  await broker.start();

  await expect.poll(read, { timeout: 120_000, interval: 500 }).toHaveLength(6 * KEYS.length);
  const records = await read();
  for (const key of KEYS) {
    const values = records
      .filter((each) => String(each.key) === key)
      .map(({ value }) => JSON.parse(String(value)));
    expect(values).toMatchObject(
      [1, 2, 3].flatMap((count) => [{ count }, { data: { result: count } }]),
    );
  }
  const { json } = await admin("GET", "/stet/events/destinations/topic/dead-letters");
  expect(json.dead_letters).toMatchObject([{ key: "a", error: expect.stringContaining("413") }]);
}, 300_000);

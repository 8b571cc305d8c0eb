// Three processes send events under load, while the one that leads most partitions is killed.
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { Webhook } from "standardwebhooks";
import { expect, test } from "vitest";
import { exchange, PATIENTLY, Receiver, serveOrders } from "#fixtures/webhooks";
import { TestCluster } from "../../faults/failover/cluster.ts";

const KEYS = Array.from({ length: 12 }, (_, i) => `key-${i}`);
/** Each call sends one event itself, and a rule sends another. */
const CALLS_PER_KEY = Number(process.env["EVENT_CALLS_PER_KEY"] ?? 25);
const EVENT_COUNT = 2 * KEYS.length * CALLS_PER_KEY;
const PATIENCE = { ...PATIENTLY, timeout: 60_000 + 50 * EVENT_COUNT };

/** Calls one after the other, and repeats a call at the next node until one answers. */
async function count(cluster: TestCluster, key: string): Promise<void> {
  for (let done = 0, tries = 0; done < CALLS_PER_KEY; tries++) {
    const ingress = cluster.nodes[tries % cluster.nodes.length]?.addresses.ingress;
    const headers = { "idempotency-key": String(done) };
    const url = `http://${ingress}/Orders/${key}/count`;
    const answer = await exchange("POST", url, "all", headers).catch(() => undefined);
    if (answer?.status === 200) done++;
    else await sleep(10);
  }
}

/** What has arrived for each key, without repetitions of an id. */
function arrivals(receiver: Receiver, secret: string): Record<string, string[]> {
  const byId = new Map(receiver.at("all").map((each) => [each.headers["webhook-id"], each]));
  const byKey: Record<string, string[]> = {};
  for (const { body, headers } of byId.values()) {
    const event = new Webhook(secret).verify(body, headers) as {
      count?: number;
      data?: { result: number };
    };
    const key = headers["stet-event-key"] ?? "";
    byKey[key] ??= [];
    byKey[key].push(
      event.data === undefined ? `sent ${event.count}` : `ended ${event.data.result}`,
    );
  }
  return byKey;
}

test(
  "every event arrives under one id, and in order per key",
  async ({ onTestFinished }) => {
    const cluster = await TestCluster.ofThree({ partitionCount: 4 });
    onTestFinished(() => cluster.dispose());
    const deployment = await serveOrders(cluster.network.deploymentHost);
    const receiver = new Receiver();
    onTestFinished(() => void [deployment.close(), receiver.close()]);
    await receiver.listen();
    await cluster.register(deployment.uri);
    await cluster.spreadLeaders();
    const accepted = new Set<string | undefined>();
    let requestCount = 0;
    receiver.answers.set("all", (response, { headers }) => {
      const isRefused = ++requestCount % 7 === 0;
      if (!isRefused) accepted.add(headers["webhook-id"]);
      response.writeHead(isRefused ? 503 : 200).end();
    });
    const base = `http://${cluster.nodes[0]?.addresses.admin}/stet/events`;
    const destination = { url: receiver.urlOf("all"), retry_initial_interval: "10ms" };
    const { secret } = (await exchange("PUT", `${base}/destinations/all`, destination)).json;
    await exchange("PUT", `${base}/rules/counted`, { destination: "all", service: "Orders" });
    const leaders = [...(await cluster.leaders()).values()];
    const busiest = leaders.find((node, i) => leaders.indexOf(node) !== i) ?? 0;

    const load = Promise.all(KEYS.map((key) => count(cluster, key)));
    await expect.poll(() => accepted.size, PATIENCE).toBeGreaterThan(EVENT_COUNT / 5);
    cluster.signal(busiest, "SIGKILL");
    expect(accepted.size).toBeLessThan(EVENT_COUNT);
    await load;

    await expect.poll(() => accepted.size, PATIENCE).toBe(EVENT_COUNT);
    const expected = Array.from({ length: CALLS_PER_KEY }, (_, i) => [
      `sent ${i + 1}`,
      `ended ${i + 1}`,
    ]).flat();
    expect(arrivals(receiver, secret)).toEqual(
      Object.fromEntries(KEYS.map((key) => [key, expected])),
    );
  },
  3 * PATIENCE.timeout,
);

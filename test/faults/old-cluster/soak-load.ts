/** The load of the soak. Most of it uses new names, and all of it ends, expires or is deleted. */
import { orderOf, requestJson, type Settings, type Site } from "./site.ts";

/** A minute stands for the days of a real retention. */
export const SOAK_SETTINGS: Settings = {
  DEFAULT_JOURNAL_RETENTION: "1m",
  DEFAULT_IDEMPOTENCY_RETENTION: "1m",
  DEFAULT_WORKFLOW_COMPLETION_RETENTION: "1m",
  STREAMS__RETENTION: "1m",
  WORKER__CLEANUP_INTERVAL: "10s",
};

/** With one of each in a second, the nodes truncate their logs every five minutes or so. */
const ARCHIVE = orderOf("archive", 100_000);
const FILLER = orderOf("filler", 600_000);
const CUSTOMERS = 100;
const ACCEPTED = { status: 202 };
/** A deployment stays for so many further deploys. */
const DEPLOYMENTS_KEPT = 3;

type Operation = (site: Site, id: string, number: number) => Promise<unknown>;

const post =
  (pathOf: (id: string, number: number) => string, options = {}): Operation =>
  (site, id, number) =>
    site.call({ path: pathOf(id, number), body: orderOf(id) }, options);

const OPERATIONS: readonly Operation[] = [
  post(() => "/Orders/place"),
  post(() => "/Orders/refuse", { status: 500 }),
  post(() => "/Orders/withTimeout"),
  post(() => "/Orders/place/send?delay=5s", ACCEPTED),
  post(() => "/Limited/retry"),
  post((id) => `/Checkout/${id}/run`),
  post((_, number) => `/Customer/customer-${number % CUSTOMERS}/add`),
  post((id) => `/restate/scope/${id}/call/Session/${id}/add`),
  (site, id) => site.call({ path: "/Orders/place", body: orderOf(id), idempotencyKey: id }),
  async (site, id) => {
    const { invocationId } = await site.call({ path: "/Orders/wait/send" }, ACCEPTED);
    // The call sleeps by the time that another one has ended.
    await site.call({ path: "/Orders/place", body: orderOf(id) });
    await site.admin("PATCH", `/invocations/${invocationId}/cancel`);
  },
  async (site, id, number) => {
    const { nodes } = site.cluster;
    const url = `${nodes[number % nodes.length]?.process.ingress}/stet.streams/chat/${id}`;
    await requestJson("PUT", url, []);
    await requestJson("POST", url, orderOf(id));
  },
];

export function operate(site: Site, number: number): Promise<unknown> {
  return (OPERATIONS[number % OPERATIONS.length] as Operation)(site, `soak-${number}`, number);
}

/** Sends the bytes that make logs and stores compact several times in a run, whatever the rate. */
export async function sendBulk(site: Site): Promise<void> {
  await site.call({ path: "/Orders/archive", body: ARCHIVE });
  await site.call({ path: "/Orders/forget", body: FILLER });
}

/** Returns what operators do now and then: a deploy, a change of schedules, and a look. */
export function createChores(site: Site): () => Promise<void> {
  const deployments: string[] = [];
  let round = 0;
  return async () => {
    round++;
    const uri = `${site.uri}/v${round}`;
    deployments.push((await site.admin<{ id: string }>("POST", "/deployments", { uri })).id);
    if (deployments.length > DEPLOYMENTS_KEPT) {
      await site.admin("DELETE", `/deployments/${deployments.shift()}?force=true`);
    }
    const schedules = [round, round + 1].map((each) => {
      return { name: `round-${each}`, cron: "*/10 * * * * *", call: "Orders/tick" };
    });
    await site.admin("PUT", "/stet/schedule-sets/soak", { schedules });
    await site.admin("GET", "/stet/summary");
    await site.admin("GET", "/stet/invocations?about=true&limit=200");
  };
}

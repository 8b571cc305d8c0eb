/** The same invocations on each server, by names that the command lines use. */
import { setTimeout as sleep } from "node:timers/promises";

/** Where a server listens. */
export interface Origins {
  readonly ingress: string;
  readonly admin: string;
}

/** Ids by name. */
export type Scene = Readonly<Record<string, string>>;

/** Each call, and the status that it comes to. */
const CALLS: readonly (readonly [name: string, target: string, input: unknown, status: string])[] =
  [
    ["sent", "Mailer/send", "ada@example.com", "completed"],
    ["refused", "Mailer/refuse", null, "completed"],
    ["failing", "Mailer/fail", null, "backing-off"],
    ["waiting", "Mailer/wait", null, "suspended"],
    ["scheduled", "Mailer/send/send?delay=10h", "bob@example.com", "scheduled"],
    ["added", "Account/ada/add", 5, "completed"],
    ["holding", "Account/bob/hold", null, "suspended"],
    ["behind", "Account/bob/add", 1, "pending"],
    ["signup", "Signup/ada/run", null, "suspended"],
  ];

const DEADLINE_MS = 60_000;
const POLL_MS = 50;

/** Registers the handlers and calls them; resolves when every call is in its state. */
export async function prepare({ ingress, admin }: Origins, uri: string): Promise<Scene> {
  const { id: deployment } = await send(`${admin}/deployments`, { uri });
  const scene: Record<string, string> = { deployment: String(deployment), uri };
  for (const [name, target, input, status] of CALLS) {
    const path = target.includes("/send") && target.includes("?") ? target : `${target}/send`;
    const { invocationId } = await send(`${ingress}/${path}`, input);
    scene[name] = String(invocationId);
    // Whoever holds a key has to have it before the next one wants it.
    if (name === "holding") await waitFor(admin, scene[name], status);
  }
  await Promise.all(CALLS.map(([name, , , status]) => waitFor(admin, scene[name] ?? "", status)));
  const [queue] = await ask(
    admin,
    "SELECT id FROM sys_vqueue_meta WHERE lock_name = 'Account/bob'",
  );
  return { ...scene, queue: queue?.["id"] ?? "none" };
}

/** Both servers draw a service's queue for each call, so two calls share one in a few scenes. */
export async function hasSharedQueue({ admin }: Origins): Promise<boolean> {
  const rows = await ask(
    admin,
    "SELECT vqueue_id FROM sys_invocation WHERE target_service_name = 'Mailer'",
  );
  return new Set(rows.map((row) => row["vqueue_id"])).size < rows.length;
}

/** Posts JSON and reads the answer. */
async function send(url: string, body: unknown): Promise<Record<string, unknown>> {
  const isEmpty = body === null;
  const response = await fetch(url, {
    method: "POST",
    ...(isEmpty
      ? {}
      : { headers: { "content-type": "application/json" }, body: JSON.stringify(body) }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${url}: ${response.status} ${text}`);
  return JSON.parse(text) as Record<string, unknown>;
}

async function waitFor(admin: string, id: string, status: string): Promise<void> {
  const query = `SELECT status FROM sys_invocation WHERE id = '${id}'`;
  const giveUpAtMs = Date.now() + DEADLINE_MS;
  for (;;) {
    const found = (await ask(admin, query))[0]?.["status"];
    // The original shows a long wait after a failure as `ready`, what waits for a key as `pending`.
    if (found === status || (status === "backing-off" && found === "ready")) return;
    if (Date.now() > giveUpAtMs) throw new Error(`${id} is ${found}, not ${status}`);
    await sleep(POLL_MS);
  }
}

async function ask(admin: string, query: string): Promise<readonly Record<string, string>[]> {
  const response = await fetch(`${admin}/query`, {
    method: "POST",
    headers: { accept: "application/json", "content-type": "application/json" },
    body: JSON.stringify({ query }),
  });
  return ((await response.json()) as { rows: readonly Record<string, string>[] }).rows;
}

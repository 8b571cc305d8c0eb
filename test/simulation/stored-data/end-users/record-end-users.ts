/** Records a node on which end users have made calls with keys, and one of their calls sleeps. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client, StreamableHTTPClientTransport } from "@modelcontextprotocol/client";
import { packDirectory } from "../packed-directory.ts";
import { ServerProcess } from "../server-process.ts";
import { serveShop } from "./services.ts";

export interface EndUser {
  readonly token: string;
  readonly scope?: string;
}

export interface RecordedEndUsers {
  readonly recordedAtMs: number;
  readonly deploymentId: string;
  /** This token exists only in the recorded directory. */
  readonly adminToken: string;
  /** Each has ordered with an idempotency key, and with the tool. The first has no scope. */
  readonly users: readonly (EndUser & { readonly byKey: string; readonly byTool: string })[];
  /** The first user's call, which is about to enter one of her rooms and one of another user. */
  readonly visit: string;
}

export const SETTINGS = { DEFAULT_NUM_PARTITIONS: "2", INGRESS__REQUIRE_TOKEN: "true" };

export function bearer(token: string): Record<string, string> {
  return { authorization: `Bearer ${token}` };
}

/** Resolves with the id of the invocation that has answered. */
export async function orderByKey(server: ServerProcess, user: EndUser): Promise<string> {
  const path = user.scope === undefined ? "" : `restate/scope/${user.scope}/call/`;
  const headers = { ...bearer(user.token), "idempotency-key": "once" };
  return (await server.call(`${path}Shop/order`, { city: "Oslo" }, headers)) as string;
}

/** Adds `callId`, which the tool's schema does not name, and resolves as `orderByKey` does. */
export async function orderByTool(server: ServerProcess, user: EndUser, callId: string) {
  const url = new URL(`${server.ingress}/stet.mcp${user.scope ? `/@${user.scope}` : ""}`);
  const client = new Client({ name: "recorder", version: "1" });
  const requestInit = { headers: bearer(user.token) };
  await client.connect(new StreamableHTTPClientTransport(url, { requestInit }));
  const { content } = await client.callTool({ name: "order", arguments: { city: "Rome", callId } });
  await client.close();
  return (content[0] as { text: string }).text;
}

export async function recordEndUsers(): Promise<{
  readonly packed: Uint8Array;
  readonly facts: RecordedEndUsers;
}> {
  const directory = mkdtempSync(join(tmpdir(), "stet-record-"));
  using shop = await serveShop();
  const server = await ServerProcess.start(directory, { settings: SETTINGS });
  try {
    const facts = await live(server, shop.url);
    await server.kill();
    return { packed: packDirectory(directory), facts };
  } finally {
    await server.kill();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function live(server: ServerProcess, url: string): Promise<RecordedEndUsers> {
  const tokenOf = async (answer: Promise<unknown>) => ((await answer) as { token: string }).token;
  const create = (name: string, role: string) =>
    tokenOf(server.manage("POST", "stet/access/tokens", { name, roles: [role] }));
  const deploymentId = await server.register(url);
  const adminToken = await create("root", "admin");
  server.adminHeaders = bearer(adminToken);
  const backend = bearer(await create("backend", "caller"));
  const users = [];
  for (const place of [{}, { scope: "acme" }]) {
    const claims = { ...place, user: "ada", expires_in: "24h" };
    const user = { ...place, token: await tokenOf(server.call("stet.tokens", claims, backend)) };
    const byKey = await orderByKey(server, user);
    users.push({ ...user, byKey, byTool: await orderByTool(server, user, "first") });
  }
  const rooms = ["users/ada/7", "users/bob/7"];
  const sent = await server.call("Guest/visit/send", rooms, bearer(users[0]?.token ?? ""));
  const visit = (sent as { invocationId: string }).invocationId;
  await server.whenStatus(visit, "suspended");
  return { recordedAtMs: Date.now(), deploymentId, adminToken, users, visit };
}

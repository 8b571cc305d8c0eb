/**
 * CPU time of SQL and lists for one scope, beside the objects of other tenants.
 *
 * node test/bench/sql/tenants.ts OBJECTS PORT [BUILD...]: each build asks the same rows, in turn.
 */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { openRocksDbEngine, WriteBatch } from "#engine";
import { putTenantObject } from "#fixtures/tenant-rows";
import { Server } from "../servers.ts";

const [count = "100000", port = "19400", ...builds] = process.argv.slice(2);
const OBJECTS_OF_TENANT = 50;
const PARTITIONS = 12;
/** Short requests are repeated, since CPU time has steps of 10 ms. */
const MEASURED_MS = 400;
const TABLES = ["state", "sys_promise", "sys_inbox", "sys_invocation", "sys_locks"];
const REQUESTS = [
  ...TABLES.map((table) => `SELECT count(*) FROM ${table} WHERE scope = 'tenant-7'`),
  "SELECT count(*) FROM sys_journal WHERE scope = 'tenant-7'",
  "/stet/objects/Chat?scope=tenant-7",
  "/stet/invocations?show=scope:tenant-7",
];

async function fill(store: string): Promise<void> {
  const engine = await openRocksDbEngine(store);
  for (let at = 0; at < Number(count);) {
    const batch = new WriteBatch();
    for (; batch.count < 5_000 && at < Number(count); at++) {
      const scope = `tenant-${Math.floor(at / OBJECTS_OF_TENANT)}`;
      const isBusy = at % OBJECTS_OF_TENANT === 0;
      putTenantObject(batch, { scope, key: `${at}`, partitionCount: PARTITIONS, isBusy });
    }
    await engine.write(batch);
  }
  await engine.flush();
  await engine.close();
}

/** Reads all pages, and waits for the index; false if the server refuses. */
async function ask({ adminPort }: Server, request: string): Promise<boolean> {
  const url = `http://127.0.0.1:${adminPort}`;
  const headers = { "content-type": "application/json", accept: "application/json" };
  const query = { method: "POST", headers, body: JSON.stringify({ query: request }) };
  for (let after = ""; ;) {
    const answer = await (request.startsWith("/")
      ? fetch(`${url}${request}${after}`)
      : fetch(`${url}/query`, query));
    const { next_page, indexing } = (await answer.json()) as Record<string, unknown>;
    if (indexing) await new Promise((resolve) => setTimeout(resolve, 500));
    else if (!answer.ok || !next_page) return answer.ok;
    else after = `&after=${next_page}`;
  }
}

async function measure(server: Server, request: string): Promise<string> {
  const coldMs = server.cpuMs;
  if (!(await ask(server, request))) return "refused";
  const [warmMs, startMs] = [server.cpuMs, performance.now()];
  let rounds = 0;
  for (; performance.now() - startMs < MEASURED_MS; rounds++) await ask(server, request);
  return `first ${warmMs - coldMs} ms, then ${((server.cpuMs - warmMs) / rounds).toFixed(1)} ms`;
}

const chat = restate.object({ name: "Chat", handlers: { say: async () => undefined } });
const endpoint = createServer(restate.createEndpointHandler({ services: [chat] }));
await once(endpoint.listen(Number(port) + 3, "127.0.0.1"), "listening");
const directory = mkdtempSync(join(tmpdir(), "stet-tenants-"));
const place = { target: "stet", directory, portBase: Number(port) } as const;
try {
  const empty = await Server.start({ ...place, build: builds[0] });
  await empty.register(Number(port) + 3).finally(() => empty.stop());
  await fill(join(directory, "data", "bench", "db"));
  for (const build of builds.length > 0 ? builds : [undefined]) {
    rmSync(join(directory, "data", "bench", "sql"), { recursive: true, force: true });
    const server = await Server.start({ ...place, build, keepsData: true });
    try {
      console.log(`${build ?? "This build"}, beside ${count} objects:`);
      await ask(server, "SELECT 1");
      for (const each of REQUESTS) console.log(`  ${each}: ${await measure(server, each)}`);
    } finally {
      await server.stop();
    }
  }
} finally {
  endpoint.close();
  rmSync(directory, { recursive: true, force: true });
}

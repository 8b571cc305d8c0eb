// A proxy in front of the original changes its answers, and the import must stop. The tests
// continue each other.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ask } from "./customers.ts";
import { expectEnd, Servers } from "./servers.ts";

type Row = Record<string, unknown>;

const servers = new Servers();
let change: (row: Row, query: string) => Row;
let delayedId: string;

const proxy = createServer(async (request, reply) => {
  const body = await text(request);
  const headers = { accept: "application/json", "content-type": "application/json" };
  const sent = { method: request.method as string, headers, body: body || null };
  const answer = await fetch(servers.source.admin + request.url, sent);
  const given = await answer.text();
  reply.writeHead(answer.status, headers);
  if (request.url !== "/query" || !answer.ok) return reply.end(given);
  const rows = JSON.parse(given).rows.map((row: Row) => change(row, JSON.parse(body).query));
  return reply.end(JSON.stringify({ rows }));
});

function startImport(flag: string) {
  const { port } = proxy.address() as AddressInfo;
  return servers.stet("import", "--from", `http://127.0.0.1:${port}`, flag);
}

beforeAll(async () => {
  await servers.start();
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const { ingress } = servers.source;
  await ask("POST", `${ingress}/Cron/june/create`, 1e10);
  ({ id: delayedId } = await ask("POST", `${ingress}/Cron/june/next`));
});

afterAll(async () => {
  proxy.close().closeAllConnections();
  await servers.close();
});

test.each([
  ["scheduled_start_at", "inv_"],
  ["completed_at", "inv_"],
  ["raw", "entry 0 in the journal of inv_"],
  ["value", "the state next of Cron/june"],
])("without %s, dry run and import refuse before they change anything", async (column, row) => {
  change = (each) => ({ ...each, [column]: undefined });

  for (const flag of ["--dry-run", "--yes"])
    expect(await expectEnd(startImport(flag), 1)).toContain(`shows no ${column} for ${row}`);

  expect(await ask("GET", `${servers.target.admin}/stet/import`)).toEqual({});
});

test("the comparison refuses a time that the copy has misread", async () => {
  const isOfCopy = (query: string) => query.startsWith("SELECT * FROM sys_invocation_status");
  change = (row, query) =>
    isOfCopy(query) && row["id"] === delayedId
      ? { ...row, scheduled_start_at: row["created_at"] }
      : row;

  const output = await expectEnd(startImport("--yes"), 1);

  expect(output).toContain(`${delayedId} has another scheduled_start_at in the cluster`);
  const release = await expectEnd(servers.stet("cluster", "release", "--yes"), 1);
  expect(release).toContain("IMPORT_UNFINISHED");
});

// Who did what, on a real cluster of three nodes. Needs the built server.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { AuditRow } from "#core/api-types/audit";
import { eventually } from "#fixtures/eventually";
import { findServerPorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { runBuilt } from "#fixtures/run-built";

/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 60_000;
const NODES = 3;
const TOKENS = "/stet/access/tokens";

const nodes: NodeProcess[] = [];
const secrets = new Map<string, string>();

beforeAll(async () => {
  const ports = await findServerPorts(NODES);
  const seed = `http://127.0.0.1:${ports[0]?.[2]}`;
  const starting = ports.map((own, index) =>
    NodeProcess.start({
      name: `node-${index + 1}`,
      ports: own,
      settings: {
        METADATA_CLIENT__ADDRESSES: seed,
        AUTO_PROVISION: `${index === 0}`,
        FORCE_NODE_ID: `${index + 1}`,
        INGRESS__REQUIRE_TOKEN: "true",
        AUDIT__INCLUDE_CALLS: "true",
        DEFAULT_NUM_PARTITIONS: "2",
        DEFAULT_REPLICATION: "3",
      },
      startsUnready: true,
    }),
  );
  nodes.push(...(await Promise.all(starting)));
  await Promise.all(nodes.map((node) => node.whenListening()));
  await create("admin", "admin");
  await create("ada", "reader");
});

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.dispose()));
});

async function create(name: string, role: string): Promise<void> {
  const answer = await ask(0, "POST", TOKENS, { body: { name, roles: [role] } });
  expect(answer.status).toBe(201);
  secrets.set(name, ((await answer.json()) as { token: string }).token);
}

function ask(
  node: number,
  method: string,
  path: string,
  {
    as = "admin",
    body,
    headers = {},
  }: {
    readonly as?: string;
    readonly body?: object;
    readonly headers?: Readonly<Record<string, string>>;
  } = {},
): Promise<Response> {
  const secret = secrets.get(as);
  return fetch(`${nodes[node]?.admin}${path}`, {
    method,
    headers: {
      "content-type": "application/json",
      ...headers,
      ...(secret === undefined ? {} : { authorization: `Bearer ${secret}` }),
    },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
}

interface Ended {
  readonly exitCode: number;
  readonly output: string;
}

/** Runs a command against a node, as the admin. */
async function stet(words: readonly string[], node = 0): Promise<Ended> {
  const env = {
    RESTATE_ADMIN_URL: nodes[node]?.admin ?? "",
    RESTATE_AUTH_TOKEN: secrets.get("admin") ?? "",
  };
  const { exitCode, stdout, stderr } = await runBuilt(words, { env });
  return { exitCode, output: stdout + stderr };
}

async function readLog(node = 0): Promise<readonly AuditRow[]> {
  const text = await (await ask(node, "GET", "/stet/audit/lines")).text();
  const lines = text.split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line) as AuditRow);
}

test("changes, refusals and reads of payloads are recorded, with who asked", async () => {
  await ask(1, "DELETE", `${TOKENS}/nobody`);
  await ask(1, "DELETE", `${TOKENS}/admin`, { as: "ada" });
  await ask(2, "DELETE", `${TOKENS}/admin`, { as: "stranger" });
  await ask(2, "POST", "/query", { body: { query: "SELECT 1" } });
  await ask(2, "GET", "/deployments");
  await fetch(`${nodes[0]?.ingress}/Shop/ada/buy`);
  const authorization = `Bearer ${secrets.get("admin")}`;
  await fetch(`${nodes[0]?.ingress}/Shop/ada/buy`, { headers: { authorization } });
  await stet([
    "nodes",
    "set-worker-state",
    "2",
    "--worker-state",
    "active",
    "--address",
    nodes[1]?.node ?? "",
  ]);

  const shown = ({ node, operation, identity, target, result, error }: AuditRow) =>
    [node, operation, identity, target, result, error].join(" ");
  await expect
    .poll(async () => (await readLog()).map(shown).toSorted())
    .toEqual(
      [
        "1 create_token anyone admin done ",
        "1 create_token admin ada done ",
        "2 revoke_token admin nobody failed NOT_FOUND",
        "2 revoke_token ada admin refused ROLE_INSUFFICIENT",
        "3 revoke_token  admin refused UNAUTHENTICATED",
        "3 query admin  done ",
        "1 call  /Shop/ada/buy refused UNAUTHENTICATED",
        "1 call admin /Shop/ada/buy failed SERVICE_NOT_FOUND",
        "2 nodes.setWorkerState anyone 2/active done ",
      ].toSorted(),
    );
});

/** The entries that some requests cause. */
async function entriesOf(count: number, requests: () => Promise<unknown>): Promise<AuditRow[]> {
  const { length } = await readLog();
  await requests();
  await expect.poll(async () => (await readLog()).length - length).toBe(count);
  return (await readLog()).slice(length);
}

test("a dry run is recorded as one on both ports, and refused where there is none", async () => {
  const entries = await entriesOf(2, async () => {
    const body = { scope: "acme", dry_run: true };
    const refused = await ask(0, "POST", "/stet/cluster/keys.destroy", { body });
    expect([refused.status, await refused.text()]).toEqual([
      400,
      expect.stringContaining("has no dry run"),
    ]);
    await ask(0, "POST", "/stet/cluster/config.set", { body: { nodeCopies: 2, isDryRun: true } });
    await stet([
      "config",
      "set",
      "--replication",
      "1",
      "--dry-run",
      "--address",
      nodes[1]?.node ?? "",
    ]);
  });

  const dryRun = { operation: "config.set", dry_run: true, result: "done" };
  expect(entries).toMatchObject([
    { ...dryRun, port: "admin", details: { node_copies: "2" } },
    { ...dryRun, port: "node", details: { node_copies: "1" } },
  ]);
});

test("a change of several nodes in one request names them all", async () => {
  const body = { nodeId: 1, otherNodeIds: [2, 3], workerState: "active" };

  const entries = await entriesOf(1, () =>
    ask(0, "POST", "/stet/cluster/nodes.setWorkerState", { body }),
  );

  expect(entries).toMatchObject([
    { target: "1/active", result: "done", details: { other_node_ids: "2 3" } },
  ]);
});

test("entries say what was read, where data goes and what a token got, and keep no secret", async () => {
  const query = "SELECT value FROM state WHERE service_key = 'ada' AND value_utf8 = 'hunter2'";
  const headers = { "x-key": "hunter2" };
  // The node port of this cluster is no deployment, so these fail there.
  const place = `${nodes[2]?.node}/new`;
  const limits = { services: ["Shop*"], keys: ["a", "b"] };

  const entries = await entriesOf(7, async () => {
    await ask(0, "POST", TOKENS, { body: { name: "shop", roles: ["caller"], limits } });
    await ask(0, "POST", "/query", { body: { query } });
    await ask(0, "POST", "/query", { body: { query: "SELECT * FROM sys_promise" } });
    const replay = {
      uri: `${place}?code=hunter2`,
      additional_headers: headers,
      use_http_11: true,
    };
    await ask(0, "POST", "/stet/replay", { body: replay });
    const destination = { url: `${place}/hunter2`, headers };
    await ask(0, "PUT", "/stet/events/destinations/crm", { body: destination });
    for (const token of [secrets.get("ada"), "hunter2"]) {
      await ask(0, "POST", "/stet/access/session", { as: "stranger", body: { token } });
    }
  });

  expect(entries.map(({ operation, identity, details }) => [operation, identity, details])).toEqual(
    [
      [
        "create_token",
        "admin",
        { roles: "caller", services: "Shop*", keys: "a b", expires_in: "never" },
      ],
      [
        "query",
        "admin",
        { tables: "state", columns: "value_utf8 value service_key", names: "service_key=ada" },
      ],
      ["query", "admin", { tables: "sys_promise", columns: "*" }],
      ["replay_calls", "admin", { to: place, headers: "x-key" }],
      ["set_event_destination", "admin", { to: nodes[2]?.node, headers: "x-key" }],
      ["sign_in", "ada", undefined],
      ["sign_in", undefined, undefined],
    ],
  );
  expect(JSON.stringify(entries)).not.toContain("hunter2");
  const { output } = await stet(["audit", "list"]);
  expect(output).toMatch(/create_token +shop .*roles: caller; services: Shop\*/);
  expect(output).toContain("config.set (dry run)");
  const body = { query: "SELECT details FROM sys_audit WHERE dry_run ORDER BY number LIMIT 1" };
  const rows = await ask(0, "POST", "/query", { body, headers: { accept: "application/json" } });
  expect(await rows.json()).toEqual({ rows: [{ details: '{"node_copies":"2"}' }] });
});

test("only admins read the log, also with SQL", async () => {
  await create("op", "operator");
  const sql = { body: { query: "SELECT operation FROM SYS_AUDIT ORDER BY number LIMIT 1" } };
  const rows = async () => {
    const headers = { accept: "application/json" };
    return await (await ask(1, "POST", "/query", { ...sql, headers })).json();
  };
  expect(await rows()).toEqual({ rows: [{ operation: "create_token" }] });
  expect((await ask(1, "POST", "/query", { ...sql, as: "op" })).status).toBe(403);
  for (const path of ["/stet/audit", "/stet/audit/lines", "/stet/audit/head"]) {
    expect((await ask(1, "GET", path, { as: "op" })).status).toBe(403);
    expect((await ask(1, "GET", path)).status).toBe(200);
  }
});

test("an export shows a changed byte and a removed entry", async () => {
  const file = join(nodes[0]?.folder ?? "", "export.jsonl");
  const { output } = await stet(["audit", "list", "--json"]);
  const lines = output.split("\n").slice(0, -1);
  const verify = async (damaged: readonly string[], ...more: readonly string[]) => {
    writeFileSync(file, damaged.map((line) => `${line}\n`).join(""));
    return stet(["audit", "verify", file, ...more]);
  };
  expect(readFileSync(nodes[0]?.logFile ?? "", "utf8")).not.toContain("AUDIT_LATE");

  const whole = await verify(lines);
  expect(whole).toMatchObject({ exitCode: 0 });
  const place = /--known (\S+)/.exec(whole.output)?.[1] ?? "";
  expect(await verify(lines, "--known", place)).toMatchObject({ exitCode: 0 });
  expect(await verify(lines.slice(0, -1), "--known", place)).toMatchObject({ exitCode: 1 });
  expect(await verify(lines.toSpliced(2, 1))).toMatchObject({
    exitCode: 1,
    output: expect.stringContaining("entry 3 is missing"),
  });
  const changed = lines[3]?.replace(/"node":\d/, '"node":9') ?? "";
  expect(await verify(lines.with(3, changed))).toMatchObject({
    exitCode: 1,
    output: expect.stringContaining("entry 4 was changed"),
  });
});

/** Index of the node that leads the partition with the audit log. */
function findLeader(): Promise<number> {
  // There is none while the leadership is handed over.
  return eventually(async () => {
    const answer = await ask(0, "POST", "/stet/cluster/partitions.list", { body: {} });
    const { partitions } = (await answer.json()) as {
      readonly partitions: readonly { readonly leaderNode?: number }[];
    };
    const leaderNode = partitions[0]?.leaderNode;
    if (leaderNode === undefined) throw new Error("The partition of the audit log has no leader");
    return leaderNode - 1;
  });
}

test("every answered change is there once, though the leader of the log dies", async () => {
  const answered: string[] = [];
  let isOver = false;
  const change = async (node: number): Promise<void> => {
    for (let i = 0; !isOver; i++) {
      const id = `change-${node}-${i}`;
      const headers = { "x-request-id": id };
      const asked = ask(node, "DELETE", `${TOKENS}/nobody`, { headers });
      const isAnswered = await asked.then(
        () => true,
        () => false,
      );
      if (isAnswered) answered.push(id);
      else await sleep(50);
    }
  };
  const leader = await findLeader();
  const changes = nodes.map((_, node) => change(node));
  await expect.poll(() => answered.length, { timeout: TIMEOUT_MS }).toBeGreaterThan(50);
  await nodes[leader]?.end("SIGKILL");
  const before = answered.length;
  await expect.poll(() => answered.length, { timeout: TIMEOUT_MS }).toBeGreaterThan(before + 50);
  nodes[leader]?.spawn();
  await nodes[leader]?.whenReady();
  isOver = true;
  await Promise.all(changes);

  const other = (leader + 1) % NODES;
  // An entry that waits long for a leader is written after its answer.
  await eventually(async () => {
    const ids = (await readLog(other)).flatMap(({ request_id: id = "" }) =>
      id.startsWith("change-") ? id : [],
    );
    expect(ids.length).toBe(new Set(ids).size);
    expect(answered.filter((id) => !ids.includes(id))).toEqual([]);
  });
  expect(await stet(["audit", "verify"], other)).toMatchObject({ exitCode: 0 });
});

test("a cluster can be repaired whose log has no leader, and the repair is recorded", async () => {
  const [first] = nodes as [NodeProcess];
  await Promise.all(nodes.map((node) => node.end("SIGKILL")));
  first.spawn({}, ["--unsafe-recover-metadata", "N2,N3"]);
  await first.whenListening();

  const words = ["partitions", "unsafe-recover", "--all-leaderless", "--accept-data-loss", "--yes"];
  const repair = await stet([...words, "--lost", "N2", "N3"]);

  expect(repair).toMatchObject({ exitCode: 0 });
  const operations = async () => (await readLog()).map(({ operation }) => operation);
  await expect.poll(operations, { timeout: TIMEOUT_MS }).toContain("partitions.unsafeRecover");
  expect(await stet(["audit", "verify"])).toMatchObject({ exitCode: 0 });
});

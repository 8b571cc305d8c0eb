// Readers of the change feed go on without a gap when nodes die under load. Needs the built server.
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { afterAll, expect, test, vi } from "vitest";
import { eventually } from "#fixtures/eventually";
import { findServerPorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { Pace } from "#fixtures/pace";
import {
  deploy,
  followOverGrpc,
  type Line,
  readAll,
  readParquet,
  rebuild,
  send,
  stet,
} from "./feed-clients.ts";

/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 180_000;
const PATIENCE = { timeout: 90_000, interval: 50 };
/** Before the kill, after it, and after the restart. */
const CALLS_PER_PHASE = Number(process.env["FEED_CALLS"] ?? 200);
const CLIENTS = 8;
const HANDLERS = ["add", "add", "add", "drop", "add", "add", "add", "add", "add", "add", "empty"];
const EVENT_SOURCE = "new EventSource(process.argv[1]).onmessage = ({ data }) => console.log(data)";

const folder = mkdtempSync(join(tmpdir(), "change-feed-"));
const endings: (() => unknown)[] = [];

afterAll(async () => {
  await Promise.all(endings.map((end) => end()));
  rmSync(folder, { recursive: true, force: true });
});

async function startCluster(): Promise<NodeProcess[]> {
  const ports = await findServerPorts(3);
  const settings = {
    METADATA_CLIENT__ADDRESSES: ports.map(([, , port]) => `http://127.0.0.1:${port}`).join(","),
    DEFAULT_REPLICATION: "2",
    DEFAULT_NUM_PARTITIONS: "6",
  };
  const starting = ports.map((own, i) =>
    NodeProcess.start({ name: `node-${i + 1}`, ports: own, settings }),
  );
  const nodes = await Promise.all(starting);
  endings.push(...nodes.map((node) => () => node.dispose()));
  return nodes;
}

test(
  "EventSource, gRPC and Parquet get each change once, and the changes give the exact state",
  async () => {
    const [victim, second, third] = (await startCluster()) as [
      NodeProcess,
      NodeProcess,
      NodeProcess,
    ];
    endings.push(await deploy(second));
    const enabled = await stet(
      second,
      "change-feed",
      "enable",
      "--open-ingress",
      "--export-to",
      `file://${folder}`,
    );
    expect(enabled).toMatchObject({ exitCode: 0, err: "" });

    // It comes back to the same node by itself, with Last-Event-ID.
    const url = `${victim.admin}/stet/change-feed/events?cursor=oldest`;
    const browser = spawn(process.execPath, [
      "--experimental-eventsource",
      "-e",
      `${EVENT_SOURCE}; setInterval(() => {}, 1e3)`,
      url,
    ]);
    endings.push(() => browser.kill());
    const overSse: Line[] = [];
    createInterface(browser.stdout).on("line", (line) => overSse.push(JSON.parse(line)));

    const overGrpc: string[] = [];
    const troubles: unknown[] = [];
    let cursor = "oldest";
    const follow = async (node: NodeProcess): Promise<void> => {
      for await (const message of followOverGrpc(node, { cursor })) {
        cursor = message.cursor;
        if (message.change) overGrpc.push(message.change.id);
      }
    };
    void follow(victim)
      .catch(() => follow(third))
      .catch((error: unknown) => troubles.push(error));

    let calls = 0;
    let isLoading = true;
    const pace = new Pace();
    const load = Array.from({ length: CLIENTS }, async () => {
      while (isLoading) {
        const n = calls++;
        const handler = HANDLERS[n % HANDLERS.length];
        const input = handler === "empty" ? undefined : `item-${n % 3}`;
        const answer = await send(`${second.ingress}/Shelf/k${n % 20}/${handler}`, input);
        expect(answer.status, await answer.text()).toBe(200);
        await pace.pause();
      }
    });
    const phase = async (): Promise<void> => {
      const goal = calls + CALLS_PER_PHASE;
      await vi.waitUntil(() => calls >= goal, PATIENCE);
    };
    await pace.during(phase);
    await vi.waitUntil(() => overSse.length > 0 && overGrpc.length > 0, PATIENCE);
    await pace.during(async () => {
      const interrupted = send(`${victim.admin}/stet/change-feed/export`).catch(() => undefined);
      await phase();
      await victim.end("SIGKILL");
      await interrupted;
      await phase();
    });
    victim.spawn();
    await victim.whenReady();
    isLoading = false;
    await Promise.all(load);

    const { changes } = await readAll(third);
    const ids = changes.map(({ id }) => id).sort();
    await eventually(() =>
      expect([overSse.length, overGrpc.length, ...troubles]).toEqual([ids.length, ids.length]),
    );
    const exports = await Promise.all(
      [second, third].map((node) => stet(node, "change-feed", "export")),
    );
    const query = "SELECT service_key, key, value_utf8 FROM state";
    const { out } = await stet(second, "sql", "--json", query);
    const rows = JSON.parse(out) as Record<string, string>[];
    const state = rows.map(
      (row) => `Shelf/${row["service_key"]} ${row["key"]} ${row["value_utf8"]}`,
    );

    expect(state.length).toBeGreaterThan(0);
    expect(rebuild(overSse)).toEqual(state.sort());
    expect(overSse.filter(({ type }) => type === "completed").length).toBe(calls);
    const last = new Map<number, number>();
    for (const { partition, number } of overSse) {
      expect(number).toBe((last.get(partition) ?? 0) + 1);
      last.set(partition, number);
    }
    expect(overSse.map(({ id }) => id).sort()).toEqual(ids);
    expect(overGrpc.toSorted()).toEqual(ids);
    expect(exports.map(({ exitCode }) => exitCode)).toEqual([0, 0]);
    expect((await readParquet(folder, "id")).map(({ id }) => id).sort()).toEqual(ids);
  },
  TIMEOUT_MS,
);

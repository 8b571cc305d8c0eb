// The change feed reaches a real broker, also when the node is killed. Needs the built server.
import { randomBytes } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import {
  deploy,
  type Line,
  readAll,
  rebuild,
  send,
  stet,
} from "../../integration/change-feed/feed-clients.ts";
import { startBroker } from "./broker.ts";

/** Bounds for hangs, not for speed. */
const TIMEOUT_MS = 300_000;
const PATIENCE = { timeout: 60_000, interval: 200 };

test(
  "each change reaches the topic in the order of its key, without values that are too large",
  async () => {
    const [broker, node] = await Promise.all([
      startBroker(),
      NodeProcess.start({ settings: { DEFAULT_NUM_PARTITIONS: "3" } }),
    ]);
    onTestFinished(async () => {
      await Promise.all([node.dispose(), broker.stop()]);
    });
    onTestFinished(await deploy(node));
    await broker.createTopic("changes", { partitions: 3 });
    const properties = { "bootstrap.servers": broker.address };
    await send(`${node.admin}/kafka-clusters`, { name: "main", properties });
    expect(await stet(node, "change-feed", "enable", "--kafka", "main/changes")).toMatchObject({
      exitCode: 0,
    });
    const addMany = async (): Promise<void> => {
      for (let n = 0; n < 100; n++)
        await (await send(`${node.ingress}/Shelf/k${n % 7}/add`, "tea")).text();
    };

    await addMany();
    await node.end("SIGKILL");
    node.spawn();
    await node.whenReady();
    await send(`${node.ingress}/Shelf/large/put`, randomBytes(2_000_000).toString("base64"));
    await addMany();
    await vi.waitUntil(async () => {
      const status = await (await fetch(`${node.admin}/stet/change-feed`)).json();
      return (status as { kafka: { waiting: number } }).kafka.waiting === 0;
    }, PATIENCE);

    const published = new Map<string, Line>();
    for (const { key, value } of await broker.read("changes")) {
      const change = JSON.parse(String(value)) as Line;
      expect(String(key)).toBe(`Shelf/${change.key}`);
      if (!published.has(change.id)) published.set(change.id, change);
    }
    const { changes } = await readAll(node);
    const small = (all: Iterable<Line>) => [...all].filter(({ key }) => key !== "large");
    expect([...published.keys()].sort()).toEqual(changes.map(({ id }) => id).sort());
    expect(rebuild(small(published.values()))).toEqual(rebuild(small(changes)));
    expect([...published.values()].find(({ key }) => key === "large")).toMatchObject({
      type: "set",
      omitted_bytes: 2_666_670,
    });
  },
  TIMEOUT_MS,
);

// Method: whole nodes under virtual time, in which streams meet restarts, encryption, backups and
// pauses. A handler with a real journal does what the test tells it.
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import type { InvocationId, StreamSuccess } from "#core/model/index";
import { appendOf, CHAT, createOf, messagesOf } from "#fixtures/stream-commands";
import { STREAM_HEAD_LAYOUT } from "#runtime/partition-store/rows/stream-rows";
import { DataDirectory } from "../../cluster/membership/data-directory.ts";
import type { SimServer } from "./nodes/sim-server.ts";
import { type Line, ScriptedCluster } from "./streams/scripted-cluster.ts";

const folder = mkdtempSync(join(tmpdir(), "stream-features-"));
const masterKeyFile = join(folder, "key");
writeFileSync(masterKeyFile, randomBytes(32).toString("base64"));
afterAll(() => rmSync(folder, { recursive: true }));

/** A step whose first text is taken back, with a mark in each place that has to be secret. */
const secretLines = (key: string): Line[] => [
  ["append", key, "hush-sent"],
  ["open", key, { reset: { type: "hush-reset" } }],
  ["step", key],
  ["step", key],
  ["commit", key],
  ["share", key],
  ["read", key],
];

/** The marks and tokens that the log and the store of the node show. */
async function secretsOf({ bank }: ScriptedCluster): Promise<string[]> {
  const { host, log, run } = bank.cluster.servers[0] as SimServer;
  const parts: Uint8Array[] = [];
  const read = async () => {
    await host?.flush();
    const all = { start: new Uint8Array(0), end: new Uint8Array(0) };
    for await (const { key, value } of run?.store?.iterate(all) ?? []) parts.push(key, value);
  };
  await bank.world.settle(read());
  const disk = log.mount(bank.world.process());
  for (const { name, bytes } of disk.list()) parts.push(disk.open(name).read(0, bytes));
  return [
    ...new Set(
      Buffer.concat(parts)
        .toString("latin1")
        .match(/hush-[a-z]{4}|stet_signed/g),
    ),
  ].sort();
}

async function restartFrom(cluster: ScriptedCluster, id: InvocationId, from: number) {
  const { json } = await cluster.bank.manage(
    "PATCH",
    `/invocations/${id}/restart-as-new?from=${from}`,
  );
  return cluster.resultOf(json["new_invocation_id"] as InvocationId);
}

test.each([
  ["in the clear", {}],
  ["encrypted", { masterKeyFile }],
])("a restart from a prefix has the writers of that prefix, %s", async (_name, encryption) => {
  const cluster = await ScriptedCluster.start({ encryption });
  const committed = { offset: expect.any(String), closed: false };
  cluster.words = ["first"];
  // The journal has the input, then three entries for each call and two for each step.
  const id = await cluster.send(["open", "chat"], ["step", "chat"], ["commit", "chat"]);
  cluster.words = ["abandoned"];
  const lines: Line[] = [
    ["open", "other"],
    ["step", "other"],
    ["sleep", "", 5_000],
    ["commit", "other"],
  ];
  const killed = await cluster.send(...lines);
  await cluster.bank.manage("PATCH", `/invocations/${killed}/kill`);
  await cluster.bank.world.runFor(1_000);
  expect(await cluster.values("other", "committed")).toEqual([]);
  cluster.words = ["second"];

  for (const from of [1, 4, 6])
    expect((await restartFrom(cluster, id, from))[2]).toEqual(committed);
  expect((await restartFrom(cluster, killed, 4))[3]).toEqual(committed);

  expect(await cluster.values("chat")).toEqual(["first", "second"]);
  expect(await cluster.values("other", "committed")).toEqual(["abandoned"]);
});

test("an encrypting node stores no message, reset or token, and a destroyed key erases them", async () => {
  const cluster = await ScriptedCluster.start({ encryption: { masterKeyFile } });
  const key = "@acme/chat";
  cluster.words = ["hush-step"];
  await cluster.write(key, createOf({ messages: messagesOf(["hush-made"]) }));
  const id = await cluster.send(...secretLines(key));
  await restartFrom(cluster, id, 4);
  const [made, sent, step] = ["hush-made", "hush-sent", "hush-step"];
  const reset = { stet: "reset", drop: 1, type: "hush-reset" };

  expect((await cluster.resultOf(id)).at(-1)).toMatchObject({ messages: [made, sent, step] });
  expect(await cluster.values(key)).toEqual([made, sent, step, reset, step, step, reset, step]);
  expect(await secretsOf(cluster)).toEqual([]);

  await cluster.bank.backUp();
  await cluster.write("chat", createOf());
  const reader = await cluster.send(["read", key], ["sleep", "", 10_000]);
  await cluster.bank.operate("keys.destroy", { scope: "acme" });
  const copy = await cluster.restored();

  for (const each of [cluster, copy]) {
    await expect(each.values(key)).rejects.toMatchObject({ code: "KEY_DESTROYED" });
    expect(await each.write(key, appendOf([1]))).toMatchObject({ code: "KEY_DESTROYED" });
    expect(await each.run(["read", key], ["append", key, 1], ["delete", key])).toEqual([
      410,
      410,
      null,
    ]);
  }
  expect(await cluster.write("chat", appendOf([1]))).toMatchObject({ kind: "done" });
  // What a handler of another scope has read is gone from its journal as well.
  expect(await cluster.resultOf(reader)).toEqual([410, null]);
});

test("a confined handler stays in its scope after a restore, and under the key of that scope", async () => {
  const metadata = { "stet.scope": "confined" };
  const services = [{ name: "Confined", ty: "SERVICE", metadata, handlers: [{ name: "run" }] }];
  const cluster = await ScriptedCluster.start({ encryption: { masterKeyFile }, services });
  const append = ({ bank }: ScriptedCluster, word: string) => {
    const [path, json] = ["/restate/scope/acme/call/Confined/run", [["append", "@beta/ada", word]]];
    return bank.world.settle(
      bank.caller().request({ port: "ingress", method: "POST", path, json }),
    );
  };
  await append(cluster, "before");
  await cluster.bank.backUp();
  const copy = await cluster.restored();

  await append(copy, "after");

  expect(await copy.values("@acme/@beta/ada")).toEqual(["before", "after"]);
  expect(await copy.values("@beta/ada")).toBe("STREAM_NOT_FOUND");
  await copy.bank.operate("keys.destroy", { scope: "acme" });
  await expect(copy.values("@acme/@beta/ada")).rejects.toMatchObject({ code: "KEY_DESTROYED" });
});

test("a stream from before the master key goes on encrypted, and is read as one", async () => {
  const encryption = {};
  const cluster = await ScriptedCluster.start({ encryption });
  cluster.words = ["hush-step"];
  await cluster.run(...secretLines("chat"));
  const plain = ["hush-rese", "hush-sent", "hush-step", "stet_signed"];
  expect(await secretsOf(cluster)).toEqual(plain);
  const server = cluster.bank.cluster.servers[0] as SimServer;
  Object.assign(encryption, { masterKeyFile });
  server.crash();
  await cluster.bank.cluster.until(
    () => server.host !== undefined,
    60_000,
    () => "it does not start",
  );
  await cluster.bank.world.runFor(5_000);

  const [, page] = await cluster.run(["append", "chat", "hush-late"], ["read", "chat"]);

  const messages = ["hush-sent", "hush-step", "hush-late"];
  expect(page).toMatchObject({ messages });
  expect(await cluster.values("chat", "committed")).toEqual(messages);
  expect(await secretsOf(cluster)).toEqual(plain);
});

test("a backup has streams, their writers and their readers, for any number of partitions", async () => {
  const cluster = await ScriptedCluster.start();
  const names = ["a", "b", "c", "d", "@acme/e"];
  for (const name of names)
    await cluster.write(name, createOf({ messages: messagesOf([name]), ttlMs: 50_000 }));
  cluster.words = ["drafted"];
  const reader = await cluster.send(["read", "chat"]);
  const writer = await cluster.send(
    ["create", "chat", { close_with_caller: true }],
    ["open", "chat"],
    ["step", "chat"],
    ["sleep", "", 20_000],
    ["commit", "chat"],
  );
  const kept = ((await cluster.write("a", appendOf(["kept"]))) as StreamSuccess).end;
  await cluster.bank.backUp();
  const lost = ((await cluster.write("a", appendOf(["lost"]))) as StreamSuccess).end;

  for (const restorePartitions of [3, 1, 7]) {
    const copy = await cluster.restored({ restorePartitions });
    expect(await copy.values("a", "all", lost)).toBe("STREAM_OFFSET_GONE");
    await copy.write("a", appendOf(["lost"]));
    expect(await copy.values("a", "all", lost)).toBe("STREAM_OFFSET_GONE");
    expect(await copy.values("a", "all", kept)).toEqual(["lost"]);
    for (const name of names.slice(1)) expect(await copy.values(name)).toEqual([name]);

    expect((await copy.resultOf(writer)).at(-1)).toMatchObject({ closed: false });
    expect(await copy.resultOf(reader)).toMatchObject([{ messages: ["drafted"] }]);
    await copy.bank.world.runFor(1_000);
    expect(await copy.page("chat")).toMatchObject({ isAtEnd: true });

    await copy.bank.world.runFor(60_000);
    expect(await storedNames(copy)).toEqual(["chat"]);
  }
});

/** The streams that still have a row. */
function storedNames({ bank }: ScriptedCluster): Promise<string[]> {
  const read = async () => {
    const host = bank.cluster.servers[0]?.host;
    const names: string[] = [];
    await host?.flush();
    for (const id of bank.cluster.partitionIds) {
      for await (const [, { name }] of host?.tables(id).scan(STREAM_HEAD_LAYOUT) ?? [])
        names.push(name);
    }
    return names.sort();
  };
  return bank.world.settle(read());
}

test("a paused cluster shows its streams, and changes none until a service is released", async () => {
  const cluster = await ScriptedCluster.start();
  await cluster.write("chat", createOf({ messages: messagesOf([1]), ttlMs: 60_000 }));
  await cluster.write("brief", createOf({ ttlMs: 10_000 }));
  await cluster.write("unwanted", createOf());
  await cluster.bank.backUp();
  const copy = await cluster.restored({ restore: "paused" });
  await copy.bank.world.runFor(15_000);

  expect(await copy.values("chat")).toEqual([1]);
  await expect(copy.write("chat", appendOf([2]))).rejects.toMatchObject({ code: "CLUSTER_PAUSED" });
  await copy.write("unwanted", { kind: "delete" });
  expect(await storedNames(copy)).toEqual(["brief", "chat"]);

  await copy.bank.operate("cluster.releaseServices", { services: ["Program"] });
  copy.words = ["step"];
  await copy.run(["open", "chat"], ["step", "chat"], ["commit", "chat"]);
  expect(await copy.values("chat", "committed")).toEqual([1, "step"]);

  await copy.bank.operate("cluster.release");
  await copy.bank.world.runFor(5_000);
  expect(await storedNames(copy)).toEqual(["chat"]);
});

test("a read waits on every node for as long as it says, and ends with the next append", async () => {
  const cluster = await ScriptedCluster.start({
    machines: 3,
    settings: { partitionCount: 1, nodeCopies: 1 },
  });
  const { world } = cluster.bank;
  await cluster.write("chat", createOf());
  const { born } = (await cluster.page("chat")) as { born: number };
  const read = { address: CHAT, from: "start", view: "all", bytesMax: 1, waitMs: 60_000 } as const;
  const reads = cluster.bank.cluster.servers.flatMap(({ run }) =>
    [undefined, born].map((each) => run?.node?.streams.read({ ...read, born: each })),
  );
  await world.runFor(45_000);

  await cluster.write("chat", appendOf([1]));

  const pages = await world.settle(Promise.all(reads), 1_000);
  expect(pages).toMatchObject(Array(6).fill({ chunks: [{ count: 1 }] }));
});

test("a handler's call waits for the end of an upgrade, and nothing of streams is stored until then", async () => {
  const format = vi.spyOn(DataDirectory.prototype, "formatVersion", "get").mockReturnValue(4);
  onTestFinished(() => format.mockRestore());
  const cluster = await ScriptedCluster.start();
  const { bank } = cluster;
  const { host, cluster: node } = bank.cluster.servers[0] as SimServer;
  const signingKeys = () =>
    bank.world.settle(Promise.resolve(node?.metadata.get("access/signing-keys")));
  const id = await cluster.send(["append", "chat", 1], ["share", "chat"]);
  await bank.world.runFor(10_000);

  const { store } = host?.processor(host.partitionOf(id)) ?? {};
  const stored = Promise.resolve(store?.read((state) => state.invocations.get(id)));
  expect(await bank.world.settle(stored)).toMatchObject({ journal: { length: 1 } });
  await expect(cluster.write("chat", createOf())).rejects.toMatchObject({
    code: "UPGRADE_UNFINISHED",
  });
  expect([await storedNames(cluster), await signingKeys()]).toEqual([[], undefined]);

  format.mockRestore();

  expect(await cluster.resultOf(id)).toMatchObject([
    { closed: false },
    { token: expect.any(String) },
  ]);
  expect(await cluster.values("chat")).toEqual([1]);
  expect(await signingKeys()).toBeDefined();
});

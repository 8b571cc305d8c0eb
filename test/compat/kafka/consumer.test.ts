// Subscriptions of a real node to a real broker, with handlers of the official SDK.
import { execFile } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { assertPresent } from "#base/assert";
import type { KafkaMessage, KafkaProperties } from "#connectors/kafka/index";
import { NodeProcess } from "#fixtures/node-process";
import { oracleProgram } from "#fixtures/oracle";
import { StetProcess } from "#fixtures/stet-process";
import { HANDLERS, type Sent, serveWays } from "../../integration/ways-in/handlers.ts";
import { sendSameCalls, sendZeros } from "../../integration/ways-in/same-calls.ts";
import { heardOf } from "../../integration/ways-in/senders.ts";
import { askAdmin, statusOf } from "./admin-calls.ts";
import { startBroker, type TestBroker } from "./broker.ts";
import { USER } from "./broker-settings.ts";

const PATIENCE = { timeout: 90_000, interval: 100 };
const EARLIEST = { "auto.offset.reset": "earliest" };
const NOT_UTF8 = new Uint8Array([0xff, 0xfe]);

interface Seen {
  readonly key: string;
  readonly value: string;
  readonly headers: Readonly<Record<string, string>>;
}

const seen: Seen[] = [];
const binary = { input: restate.serde.binary };
const note = (key: string, context: restate.Context, value: Uint8Array) => {
  const headers = Object.fromEntries(context.request().headers);
  seen.push({ key, value: Buffer.from(value).toString(), headers });
  return Promise.resolve();
};
const services = [
  restate.object({
    name: "Keyed",
    handlers: {
      take: restate.handlers.object.exclusive(
        binary,
        (context: restate.ObjectContext, value: Uint8Array) => note(context.key, context, value),
      ),
    },
  }),
  restate.workflow({
    name: "Flow",
    handlers: {
      run: restate.handlers.workflow.workflow(
        binary,
        (context: restate.WorkflowContext, value: Uint8Array) => note(context.key, context, value),
      ),
    },
  }),
  restate.service({
    name: "Plain",
    handlers: {
      take: restate.handlers.handler(binary, (context: restate.Context, value: Uint8Array) =>
        note("", context, value),
      ),
    },
  }),
];
const deployment = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
let broker: TestBroker;
let node: NodeProcess;

const ask = <Answer>(line: string, body?: object) => askAdmin<Answer>(node.admin, line, body);

beforeAll(async () => {
  const settings = { DEFAULT_NUM_PARTITIONS: "4" };
  [broker, node] = await Promise.all([startBroker(), NodeProcess.start({ settings })]);
  await once(deployment.listen(0, "127.0.0.1"), "listening");
  const { port } = deployment.address() as AddressInfo;
  await ask("POST /deployments", { uri: `http://127.0.0.1:${port}` });
  await ask("POST /kafka-clusters", {
    name: "c",
    properties: { "bootstrap.servers": broker.address },
  });
});
afterAll(async () => {
  await Promise.all([node?.dispose(), broker?.stop()]);
  deployment.close();
});

async function subscribe(
  topic: string,
  options: KafkaProperties = EARLIEST,
  sink = "Keyed/take",
  cluster = "c",
) {
  const body = { source: `kafka://${cluster}/${topic}`, sink: `service://${sink}`, options };
  const { id } = await ask<{ id: string }>("POST /subscriptions", body);
  onTestFinished(() => ask(`DELETE /subscriptions/${id}`));
  const calls = () => seen.filter(({ headers }) => headers["restate.subscription.id"] === id);
  const values = () => calls().map(({ value }) => value);
  const status = () => statusOf(node.admin, id);
  return {
    id,
    calls,
    status,
    expectValues: (expected: readonly string[]) => expect.poll(values, PATIENCE).toEqual(expected),
    expectStatus: (expected: object) => expect.poll(status, PATIENCE).toMatchObject(expected),
    post: (verb: string, body?: object) => ask(`POST /stet/subscriptions/${id}/${verb}`, body),
  };
}

/** With one key, so that the calls run in this order. */
const keyed = (...values: string[]): KafkaMessage[] => values.map((value) => ({ key: "k", value }));

async function topicWith(name: string, messages: readonly KafkaMessage[], partitions = 1) {
  await broker.createTopic(name, { partitions });
  await broker.write(name, messages);
}

const troubleWith = (words: string) => ({
  state: "stuck",
  troubles: [{ message: expect.stringContaining(words) }],
});

test("handlers get the headers that Restate gives them, and those of the record", async () => {
  const key = "k?>>~";
  await topicWith("headers", [
    { key, value: "1", headers: { own: "text", bytes: NOT_UTF8, "kafka.offset": "forged" } },
    { key, value: null },
    { value: "no key" },
  ]);

  const { id, calls } = await subscribe("headers");

  await expect.poll(calls, PATIENCE).toHaveLength(3);
  const common = (offset: number) => ({
    "kafka.offset": `${offset}`,
    "kafka.topic": "headers",
    "kafka.partition": "0",
    "kafka.timestamp": expect.stringMatching(/^\d{13}$/),
    "restate.subscription.id": id,
  });
  const own = {
    "kafka.header.own": "text",
    "kafka.header-base64.bytes": "//4=",
    "kafka.header.kafka.offset": "forged",
  };
  expect(calls().toSorted((a, b) => a.key.length - b.key.length)).toEqual([
    { key: "", value: "no key", headers: common(2) },
    { key, value: "1", headers: { ...common(0), "kafka.key": "az8-Pn4=", ...own } },
    {
      key,
      value: "",
      headers: { ...common(1), "kafka.key": "az8-Pn4=", "kafka.tombstone": "true" },
    },
  ]);
});

test("a new subscription leaves out older records, and misses none that follow it", async () => {
  await topicWith("latest", keyed("old"));

  const { expectValues } = await subscribe("latest", {});
  await broker.write("latest", keyed("new"));

  await expectValues(["new"]);
});

test("records of 1 MB arrive whole, in several partitions", async () => {
  const messages = [..."abcdef"].map((key) => ({ key, value: key.repeat(1_000_000) }));
  await topicWith("large", messages, 3);

  const { calls } = await subscribe("large");

  const whole = () => calls().filter(({ key, value }) => value === key.repeat(1_000_000));
  await expect
    .poll(
      () =>
        whole()
          .map(({ key }) => key)
          .sort(),
      PATIENCE,
    )
    .toEqual([..."abcdef"]);
});

test("a workflow runs once per key, and a service takes any key", async () => {
  await topicWith("kinds", [
    ...keyed("1", "2"),
    { key: "other", value: "3" },
    { key: NOT_UTF8, value: "4" },
  ]);

  const flow = await subscribe("kinds", EARLIEST, "Flow/run");
  const plain = await subscribe("kinds", EARLIEST, "Plain/take");

  const valuesOf = ({ calls }: typeof flow) =>
    calls()
      .map(({ value }) => value)
      .sort();
  await expect.poll(() => [flow, plain].map(valuesOf), PATIENCE).toEqual([["1", "3"], [..."1234"]]);
});

test("two subscriptions with one group each read their own topic", async () => {
  await topicWith("shared-a", keyed("a"), 2);
  await topicWith("shared-b", keyed("b"), 3);

  const a = await subscribe("shared-a", { ...EARLIEST, "group.id": "shared" });
  const b = await subscribe("shared-b", { ...EARLIEST, "group.id": "shared" });
  await b.expectValues(["b"]);
  await broker.write("shared-a", keyed("later"));

  await a.expectValues(["a", "later"]);
});

const POISONED = [
  ...keyed("before"),
  { key: NOT_UTF8, value: "bad", headers: { h: "v" } },
  ...keyed("after"),
];

test("a poison record holds up its partition and says why, until a seek skips it", async () => {
  await topicWith("retry", POISONED);
  const { expectValues, expectStatus, post } = await subscribe("retry");
  await expectStatus({ ...troubleWith("offset 1 of partition 0"), lag: 2 });
  await expectValues(["before"]);

  await post("seek", { to: 2, stream: "0" });

  await expectValues(["before", "after"]);
  await expectStatus({ state: "running", lag: 0, troubles: [] });
});

test("with stet.poison=stop, a poison record pauses the subscription", async () => {
  await topicWith("stop", POISONED);

  const { expectValues, expectStatus } = await subscribe("stop", {
    ...EARLIEST,
    "stet.poison": "stop",
  });

  await expectStatus({
    state: "paused",
    pause_reason: expect.stringContaining("offset 1"),
    lag: 2,
  });
  await expectValues(["before"]);
});

test("a poison record goes to the dead-letter topic, and waits until that exists", async () => {
  await topicWith("letters", POISONED);
  const options = { ...EARLIEST, "stet.poison": "dead-letter", "stet.dead.letter.topic": "dead" };
  const { expectValues, expectStatus } = await subscribe("letters", options);
  await expectStatus(troubleWith("The topic 'dead' does not exist"));

  await broker.createTopic("dead");

  await expectValues(["before", "after"]);
  const letters = (await broker.read("dead")).map(({ key, value, headers }) => {
    return {
      key,
      value: `${value}`,
      ...Object.fromEntries(headers.map((pair) => pair.map(String))),
    };
  });
  expect(letters).toMatchObject([
    {
      key: Buffer.from(NOT_UTF8),
      value: "bad",
      h: "v",
      "stet.topic": "letters",
      "stet.offset": "1",
    },
  ]);
});

test("a paused subscription shows its lag, and a seek repeats or skips records", async () => {
  await topicWith("seek", keyed("a"));
  const { id, expectValues, expectStatus, post } = await subscribe("seek");
  const seek = async (...words: readonly string[]) => {
    const line = ["subscriptions", "seek", id, ...words, "--yes", "--admin", node.admin];
    const command = new StetProcess(line);
    expect(await command.whenEnded(), command.errors).toBe(0);
  };
  await expectValues(["a"]);
  await post("pause");
  await expectStatus({ state: "paused" });
  // Also lets the node stop reading.
  await sleep(500);
  const between = new Date().toISOString();
  await broker.write("seek", keyed("b", "c"));
  await expectStatus({ state: "paused", lag: 2 });
  await post("resume");
  await expectValues([..."abc"]);

  await seek("earliest");
  await expectValues([..."abcabc"]);
  await seek(between);
  await expectValues([..."abcabcbc"]);
  await seek("2", "--stream", "0");
  await expectValues([..."abcabcbcc"]);
  await post("pause");
  await broker.write("seek", keyed("skipped"));
  await post("seek", { to: "latest" });
  await post("resume");
  await broker.write("seek", keyed("d"));

  await expectValues([..."abcabcbccd"]);
  await expect(post("seek", { to: 99 })).rejects.toThrow("takes offsets from 0 to 5");
  await expect(post("seek", { to: 0, stream: "7" })).rejects.toThrow("the partitions 0 to 0");
});

test("a topic may appear late, be created again, and gain partitions", async () => {
  const { expectValues, expectStatus, calls } = await subscribe("changing", {});
  await expectStatus(troubleWith("The topic 'changing' does not exist"));
  await topicWith("changing", keyed("a", "b"));
  await expectValues([..."ab"]);

  await broker.administer((admin) => admin.deleteTopics({ topics: ["changing"] }));
  await topicWith("changing", keyed("c", "d", "e"));
  await expectValues([..."abcde"]);
  const topics = [{ name: "changing", count: 8, assignments: null }];
  await broker.administer((admin) => admin.createPartitions({ topics }));
  await expectStatus({ streams: { length: 8 } });
  await broker.write("changing", [{ key: "foobar", value: "f" }]);

  await expectValues([..."abcdef"]);
  expect(calls().at(-1)?.headers["kafka.partition"]).toBe("6");
});

test("records are not repeated when the group's offsets are lost", async () => {
  await topicWith("lost", keyed("a", "b"));
  const { id, expectValues } = await subscribe("lost");
  await expectValues([..."ab"]);

  await ask(`PATCH /stet/subscriptions/${id}`, { options: { "group.id": "without-offsets" } });
  await expect
    .poll(
      async () => [...(await broker.administer((admin) => admin.listGroups())).keys()],
      PATIENCE,
    )
    .toContain("without-offsets");
  await broker.write("lost", keyed("c"));

  await expectValues([..."abc"]);
});

test("an outage of the broker is reported, and reading goes on after it", async () => {
  await topicWith("outage", keyed("a"));
  const { expectValues, expectStatus } = await subscribe("outage");
  await expectValues(["a"]);

  await broker.kill();
  await expectStatus(troubleWith(broker.address));
  await broker.start();
  await expectStatus({ state: "running", lag: 0, troubles: [] });
  await broker.write("outage", keyed("b"));

  await expectValues(["a", "b"]);
});

test("the official command manages clusters and subscriptions; secrets stay", async () => {
  const script = join(node.folder, "editor.sh");
  writeFileSync(script, '#!/bin/sh\nsed -i s/127.0.0.1/localhost/ "$1"\n', { mode: 0o700 });
  const official = async (words: string) => {
    const env = { PATH: process.env["PATH"], HOME: node.folder, RESTATE_ADMIN_URL: node.admin };
    const editor = { EDITOR: script, DO_NOT_TRACK: "1" };
    const options = { env: { ...env, ...editor } };
    const { stdout, stderr } = await promisify(execFile)(
      oracleProgram("cli"),
      ["-y", ...words.split(" ")],
      options,
    );
    return stdout + stderr;
  };
  await topicWith("official", keyed("a"));
  await official(
    `kc create secured bootstrap.servers=${broker.addresses.sasl} ` +
      "security.protocol=SASL_PLAINTEXT " +
      `sasl.mechanism=SCRAM-SHA-256 sasl.username=${USER.name} sasl.password=wrong`,
  );
  const { id, expectStatus, expectValues, post } = await subscribe(
    "official",
    EARLIEST,
    "Keyed/take",
    "secured",
  );
  await expectStatus(troubleWith("SASL_AUTHENTICATION_FAILED"));

  await official(
    `kc patch secured --set sasl.username=${USER.name} --set sasl.password=${USER.password}`,
  );
  await expectValues(["a"]);
  await official("kc edit c");
  const { properties } = await ask<{ properties: KafkaProperties }>("GET /kafka-clusters/secured");
  const changes = { "sasl.mechanism": "SCRAM-SHA-512" };
  await ask("PATCH /kafka-clusters/secured", { properties: { ...properties, ...changes } });
  // Needs a new connection, with the password that the change has kept.
  await post("seek", { to: "latest" });
  await broker.write("official", keyed("b"));
  await expectValues(["a", "b"]);

  const described = await official("kc describe secured");
  expect(described).toContain("SCRAM-SHA-512");
  expect(described).toContain(id);
  expect(described + node.log).not.toContain(USER.password);
  expect(await official("kc list")).toContain(broker.address.replace("127.0.0.1", "localhost"));
  const created = await official("sub create kafka://secured/other service://Plain/take");
  const [other] = /sub_\w+/.exec(created) ?? [];
  expect(await official("sub list")).toContain(other);
  expect(await official(`sub describe ${other}`)).toContain("service://Plain/take");
  await official(`sub delete ${other}`);
  await expect(ask("DELETE /kafka-clusters/secured")).rejects.toThrow(`'${id}' being orphan`);
  await official("kc delete secured --force");
  await expectStatus(troubleWith("Kafka cluster 'secured' not found"));
});

test.each([
  ["kafka://none/t", {}, `Kafka cluster 'none' not found. Available clusters: [\\"c\\"]`],
  ["kafka://broker:9092/t", {}, "must be kafka://CLUSTER/TOPIC"],
  ["kafka://c/t", { "stet.poison": "drop" }, "Stet supports retry, stop, dead-letter"],
  ["kafka://c/t", { "stet.poison": "dead-letter" }, "has to name a topic other than the source"],
  ["kafka://c/t", { "bootstrap.servers": "127.0.0.1:1" }, "belongs to the cluster"],
])("a subscription to %s with %j is refused", async (source, options, reason) => {
  const created = ask("POST /subscriptions", { source, sink: "service://Plain/take", options });

  await expect(created).rejects.toThrow(reason);
});

test("the same limited and grouped calls as through every other way in", async () => {
  const ways = await serveWays(node);
  onTestFinished(ways.close);
  const options = { ...EARLIEST, "stet.poison": "dead-letter", "stet.dead.letter.topic": "ways" };
  await broker.createTopic("ways");
  const open = async (handler: string) => {
    await broker.createTopic(handler);
    const topic = { end: 0, ...(await subscribe(handler, options, `Ways/${handler}`)) };
    return [handler, topic] as const;
  };
  const handlers = HANDLERS.filter((handler) => handler !== "scoped");
  const topics = new Map(await Promise.all(handlers.map(open)));
  const send = async (calls: readonly Sent[]) => {
    for (const [handler, own] of Map.groupBy(calls, (call) => call.handler)) {
      const topic = assertPresent(topics.get(handler), "it has a topic");
      await broker.write(
        handler,
        own.map(({ input }) => ({ value: JSON.stringify(input) })),
      );
      topic.end += own.length;
      await topic.expectStatus({ streams: [{ offset: topic.end }] });
    }
    const letters = await broker.read("ways");
    return calls.map(({ input }) => {
      const letter = letters.find(({ value }) => value?.toString() === JSON.stringify(input));
      const code = letter?.headers.find(([name]) => `${name}` === "stet.error.code")?.[1];
      return heardOf(code?.toString());
    });
  };

  const way = { send, refusesOverLimit: "never", hasNoScopes: true } as const;
  await sendSameCalls("kafka", way, ways, expect);
  await sendZeros("kafka", way, ways, expect);
});

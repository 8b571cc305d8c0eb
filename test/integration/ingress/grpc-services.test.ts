// What is built in beside the methods of handlers: calls by name, health, reflection.
import { once } from "node:events";
import { connect } from "node:http2";
import { Client, credentials, Metadata, type ServiceError, type StatusObject } from "@grpc/grpc-js";
import protobuf from "protobufjs";
import descriptor from "protobufjs/google/protobuf/descriptor.json" with { type: "json" };
import { afterEach, describe, expect, test } from "vitest";
import { frameGrpcMessage } from "#api/ingress/grpc/message-frame";
import type { IngressOptions } from "#api/ingress/index";
import { ServerError } from "#core/errors/index";
import { formatAwakeableId, mintInvocationId } from "#core/model/index";
import { handlerOf } from "../../unit/api/ingress/support.ts";
import { SERVICE } from "../../unit/runtime/invoker/fake-node.ts";
import { stub } from "../../unit/stub.ts";
import { TestIngress } from "./support.ts";
import { call, decoder, encoder, type Fields, INGRESS } from "./typed-client.ts";

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function start(options: Partial<IngressOptions> = {}) {
  const started = await new TestIngress(options).start();
  cleanups.push(() => started.ingress.close());
  const client = new Client(`127.0.0.1:${started.port}`, credentials.createInsecure());
  cleanups.push(() => client.close());
  const { partitions, schema, ingress } = started;
  return { partitions, schema, ingress, client, port: started.port };
}

const ECHO = { service: "Echo", handler: "echo" };
const ID = mintInvocationId(SERVICE, 1, new Uint8Array(16).fill(1));

describe("calls by name", () => {
  test("give JSON or bytes, and get the result in the form of the handler", async () => {
    const { client } = await start();
    const input = { json: { listValue: { values: [{ numberValue: 1 }, { boolValue: true }] } } };

    const answer = await call(client, INGRESS, "Call", { target: ECHO, input });
    const raw = await call(client, INGRESS, "Call", {
      target: ECHO,
      input: { data: Buffer.from("[2]") },
    });

    expect(answer).toMatchObject({ invocation_id: expect.stringMatching(/^inv_1/), output: input });
    expect(raw["output"]).toEqual({ json: { listValue: { values: [{ numberValue: 2 }] } } });
  });

  test("are sent with a key, a delay and an idempotency key", async () => {
    const { partitions, client } = await start();
    const target = { service: "Obj", handler: "hold", key: "k", scope: "s" };
    const sent = { target, idempotency_key: "i", limit_key: "l/" };

    const answer = await call(client, INGRESS, "Send", { call: sent, delay: "10s" });

    expect(answer).toEqual({ invocation_id: partitions.lastInvocation.id });
    expect(partitions.lastInvocation).toMatchObject({
      target: { service: "Obj", key: "k", scope: "s" },
      idempotencyKey: "i",
      limitKey: "l",
      executionTimeMs: expect.any(Number),
    });
  });
});

test("a call by name without its key is told where a message has it", async () => {
  const { client } = await start();
  const target = { service: "Obj", handler: "hold" };

  await expect(call(client, INGRESS, "Call", { target })).rejects.toMatchObject({
    code: 3,
    details: expect.stringContaining("'key' of the target"),
  });
});

describe("earlier calls", () => {
  test("are named by an id, a workflow or an idempotency key", async () => {
    const { partitions, client } = await start();
    partitions.reply = () => ({ kind: "not-completed" });
    const names = [
      { invocation_id: ID },
      { workflow: { workflow: "Flow", key: "w" } },
      { idempotent: { target: ECHO, idempotency_key: "i" } },
    ];

    for (const name of names) {
      const failed = await call(client, INGRESS, "Output", name).catch((e: ServiceError) => e);
      expect(failed).toMatchObject({ code: 9 });
    }

    const asked = partitions.requests.map((request) => "invocationId" in request);
    expect(asked).toEqual([true, true, true]);
    expect(partitions.requests[0]).toEqual({ kind: "get-invocation-output", invocationId: ID });
  });

  test("are cancelled, and their awakeables completed", async () => {
    const { partitions, client } = await start();
    partitions.reply = () => ({ kind: "done" });
    partitions.progress = async () => stub({ target: { service: "Echo", handler: "echo" } });
    const awakeable_id = formatAwakeableId(ID, 17);

    await call(client, INGRESS, "Cancel", { invocation_id: ID });
    const value = { json: { stringValue: "a" } };
    await call(client, INGRESS, "CompleteAwakeable", { awakeable_id, value });
    await call(client, INGRESS, "CompleteAwakeable", { awakeable_id, failure: "no" });

    expect(partitions.requests).toMatchObject([
      { kind: "cancel-invocation", invocationId: ID },
      { signal: 17, result: { kind: "success", value: Buffer.from('"a"') } },
      { signal: 17, result: { kind: "failure", failure: { code: 500, message: "no" } } },
    ]);
  });

  test.each([
    ["Attach", {}],
    ["Attach", { invocation_id: "inv_x" }],
    ["Cancel", { workflow: { workflow: "Flow", key: "w", scope: "a b" } }],
    ["CompleteAwakeable", { awakeable_id: "x" }],
    ["CompleteAwakeable", { awakeable_id: formatAwakeableId(ID, 17) }],
  ])("%s of %j is refused", async (method, fields) => {
    const { client } = await start();
    await expect(call(client, INGRESS, method, fields)).rejects.toMatchObject({ code: 3 });
  });
});

describe("a producer", () => {
  /** A stream that collects its answers, and tells how it ended. */
  function openStream(client: Client, metadata = new Metadata()) {
    const stream = client.makeBidiStreamRequest(
      `/${INGRESS}/Ingest`,
      encoder("stet.ingress.v1.IngestRequest"),
      decoder("stet.ingress.v1.IngestResponse"),
      metadata,
    );
    const answers: Fields[] = [];
    stream.on("data", (answer: Fields) => answers.push(answer));
    stream.on("error", () => {});
    const ended = new Promise<StatusObject>((resolve) => stream.on("status", resolve));
    return { stream, answers, ended };
  }

  /** Sends records of one object each, and resolves with all answers, and how the stream ended. */
  async function produce(
    client: Client,
    records: readonly Fields[],
    { producer = "p", metadata }: { producer?: string; metadata?: Metadata } = {},
  ) {
    const { stream, answers, ended } = openStream(client, metadata);
    stream.write({ producer });
    for (const record of records) {
      if (!stream.write({ record })) await Promise.race([once(stream, "drain"), ended]);
    }
    stream.end();
    return { answers, code: (await ended).code };
  }

  const recordOf = (offset: number, key = `k${offset % 10}`): Fields => ({
    offset,
    call: { target: { service: "Obj", handler: "hold", key }, input: { json: { numberValue: 1 } } },
  });

  test("hands over many records, those of a key in their order", async () => {
    const { partitions, client } = await start();
    const records = Array.from({ length: 5_000 }, (_, offset) => recordOf(offset));

    const { answers, code } = await produce(client, records);

    expect(code).toBe(0);
    expect(Number(answers.at(-1)?.["committed_offset"])).toBe(4_999);
    const sent = partitions.requests.flatMap((request) =>
      request.kind === "append-invocation" ? [request.request] : [],
    );
    const ofKey = sent.filter(({ target }) => target.key === "k7");
    expect(ofKey.map(({ idempotencyKey }) => idempotencyKey)).toEqual(
      Array.from({ length: 500 }, (_, index) => `p/${10 * index + 7}`),
    );
  });

  test("hears which records are refused, while others go on", async () => {
    const { client } = await start();
    const bad = { offset: 1, call: { target: { service: "Nope", handler: "h" } } };

    const { answers, code } = await produce(client, [recordOf(0), bad, recordOf(2)]);

    expect(code).toBe(0);
    expect(Number(answers.at(-1)?.["committed_offset"])).toBe(2);
    expect(answers.flatMap((answer) => answer["refused"] ?? [])).toMatchObject([
      { code: "SERVICE_NOT_FOUND", message: expect.stringContaining("'Nope'") },
    ]);
  });

  test("has an effect with each record, also if its idempotency keys are empty", async () => {
    const { partitions, client } = await start();
    const records = [0, 1].map((offset) => {
      const record = recordOf(offset);
      return { ...record, call: { ...(record["call"] as Fields), idempotency_key: "" } };
    });

    await produce(client, records);

    const keys = partitions.requests.map(
      (request) => request.kind === "append-invocation" && request.request.idempotencyKey,
    );
    expect(keys).toEqual(["p/0", "p/1"]);
  });

  test.each([
    ["", Buffer.alloc(2_000_000, "x"), undefined],
    [", also once it is unpacked", Buffer.alloc(2_000_000, "x"), "gzip"],
  ])("hears which record is too large%s, while others go on", async (_, data, compression) => {
    const { partitions, client } = await start();
    const large = { offset: 1, call: { target: { service: "Obj" }, input: { data } } };
    const metadata = new Metadata();
    if (compression) metadata.set("grpc-internal-encoding-request", compression);

    const { answers, code } = await produce(client, [recordOf(0), large, recordOf(2)], {
      metadata,
    });

    expect(code).toBe(0);
    const refused = answers.flatMap((answer) => (answer["refused"] ?? []) as Fields[]);
    expect(refused.map(({ offset, code }) => [Number(offset), code])).toEqual([
      [1, "PAYLOAD_TOO_LARGE"],
    ]);
    expect(Number(answers.at(-1)?.["committed_offset"])).toBe(2);
    expect(partitions.requests).toHaveLength(2);
  });

  test("has to send again what may have got lost, and nothing has overtaken it", async () => {
    const { partitions, port } = await start();
    const { promise: lost, reject: lose } = Promise.withResolvers<never>();
    const reply = partitions.reply;
    const offsetsOfFirst: number[] = [];
    partitions.reply = (request) => {
      if (request.kind !== "append-invocation" || request.mode === "call") return reply(request);
      const { target, idempotencyKey = "" } = request.request;
      if (target.key !== "k0") return new Promise(() => {});
      offsetsOfFirst.push(Number(idempotencyKey.slice("p/".length)));
      return lost;
    };
    // Like clients that put many records into a frame, and more than are taken at once: the others
    // are read after the failure.
    const encode = encoder("stet.ingress.v1.IngestRequest");
    const records = Array.from({ length: 3_000 }, (_, offset) => ({
      record: recordOf(offset, `k${offset % 520}`),
    }));
    const session = connect(`http://127.0.0.1:${port}`);
    cleanups.push(() => session.destroy());
    const stream = session.request({
      ":method": "POST",
      ":path": `/${INGRESS}/Ingest`,
      "content-type": "application/grpc",
      te: "trailers",
    });
    const ended = once(stream, "trailers");
    stream.on("error", () => {});
    stream.resume();
    stream.write(Buffer.concat([{ producer: "p" }, ...records].map(encode).map(frameGrpcMessage)));
    await expect.poll(() => partitions.requests.length).toBe(520);

    lose(new ServerError("PARTITION_UNAVAILABLE", "no leader", { details: { partitionId: 1 } }));

    expect((await ended)[0]).toMatchObject({ "grpc-status": "14" });
    expect(offsetsOfFirst).toEqual([0]);
  });

  test("is sent elsewhere when the node stops, once its records are durable", async () => {
    const { client, partitions, ingress } = await start();
    const { promise: durable, resolve: makeDurable } = Promise.withResolvers<void>();
    partitions.reply = async () => {
      await durable;
      const invocationId = ID;
      return { kind: "submitted", invocationId, executionTimeMs: undefined, status: "accepted" };
    };
    const { stream, answers, ended } = openStream(client);
    stream.write({ producer: "p" });
    stream.write({ record: recordOf(0) });
    await expect.poll(() => partitions.requests.length).toBe(1);

    ingress.retire();
    stream.write({ record: recordOf(1) });
    makeDurable();

    expect(await ended).toMatchObject({ code: 14 });
    expect(answers.map((answer) => Number(answer["committed_offset"]))).toEqual([0]);
    expect(partitions.requests).toHaveLength(1);
  });

  test.each([
    ["without a name", "", [recordOf(0)]],
    ["whose offsets do not rise", "p", [recordOf(1), recordOf(1)]],
    [
      "with an offset that numbers cannot hold",
      "p",
      [{ ...recordOf(1), offset: "18446744073709551615" }],
    ],
  ])("%s is refused", async (_what, producer, records) => {
    const { client } = await start();
    expect(await produce(client, records, { producer })).toMatchObject({ code: 3 });
  });
});

// Messages and answers as they were recorded with Restate 1.8.1.
describe("an integration of Restate", () => {
  const { root: restate } = protobuf.parse(
    `syntax = "proto3";
    message Start { string producer_id = 1; }
    message Invocation {
      uint64 offset = 1; string service = 4; string handler = 5; optional string key = 6;
      optional string idempotency_key = 7; bytes payload = 13;
    }
    message Defaults {
      string scope = 2; string limit_key = 3; string service = 4; string handler = 5;
      string key = 6;
    }
    message Request { Start start = 1; Defaults defaults = 2; Invocation invocation = 3; }
    message Ack { uint64 increment_bytes = 1; }
    message Failure { uint64 invocation_offset = 1; int32 kind = 2; string message = 3; }
    message Response { optional uint64 last_committed = 1; Ack ack = 2; Failure error = 3; }`,
    { keepCase: true },
  );

  function open(client: Client) {
    const [request, response] = [restate.lookupType("Request"), restate.lookupType("Response")];
    const stream = client.makeBidiStreamRequest(
      "/dev.restate.ingress.ingestion.v1.IngestionSvc/Ingest",
      (fields: Fields) => Buffer.from(request.encode(request.fromObject(fields)).finish()),
      (bytes: Buffer) => response.toObject(response.decode(bytes), { longs: Number }),
    );
    const answers: Fields[] = [];
    stream.on("data", (answer: Fields) => answers.push(answer));
    const ended = new Promise<StatusObject>((resolve) => stream.on("status", resolve));
    stream.on("error", () => undefined);
    return { stream, answers, ended };
  }

  /** Sends requests one after the other is answered, and resolves with the answers. */
  async function push(
    requests: readonly Fields[],
    { options, code = 0 }: { options?: Partial<IngressOptions>; code?: number } = {},
  ): Promise<readonly Fields[]> {
    const { client } = await start(options);
    const { stream, answers, ended } = open(client);
    for (const [index, each] of requests.entries()) {
      stream.write(each);
      if (index > 0) await Promise.race([once(stream, "data"), ended]);
    }
    stream.end();
    expect((await ended).code).toBe(code);
    return answers;
  }

  test("is refused where that is switched off, as by a server that does not know it", async () => {
    expect(await push([start1], { options: { takesIngestion: false }, code: 12 })).toEqual([]);
  });

  const start1 = { start: { producer_id: "p" } };
  const target = { service: "Obj", handler: "hold", key: "k" };
  const payload = Buffer.from("1");

  test("ends before a record of a scope whose key was destroyed", async () => {
    const lost = new ServerError("KEY_DESTROYED", "The key was destroyed");
    const options = { problemOfScope: (scope?: string) => (scope === "gone" ? lost : undefined) };
    const record = { defaults: { scope: "gone" }, invocation: { offset: 7, ...target, payload } };

    const [answer] = await push([start1, record], { options });
    expect(answer).toMatchObject({ error: { invocation_offset: 7 } });
  });

  test("is refused an offset that a number cannot hold", async () => {
    const record = { invocation: { offset: 2 ** 53, ...target, payload } };

    expect(await push([start1, record], { code: 3 })).toEqual([]);
  });

  test("hears how much it may send, and what is durable", async () => {
    const records = [0, 1].map((offset) => ({ invocation: { offset, ...target, payload } }));

    expect(await push([start1, ...records])).toEqual([
      { last_committed: 0, ack: { increment_bytes: 98_304 + 17 } },
      { last_committed: 1, ack: { increment_bytes: 19 } },
      { last_committed: 1, ack: {} },
    ]);
  });

  test("gets back what each record took of its window, also beside defaults", async () => {
    const records = [0, 1].map((offset) => ({
      defaults: {},
      invocation: { offset, ...target, payload },
    }));

    expect(await push([start1, ...records])).toMatchObject([
      { ack: { increment_bytes: 98_304 + 17 } },
      { ack: { increment_bytes: 19 } },
      {},
    ]);
  });

  test("names the target once for many records, and otherwise where one differs", async () => {
    const { client, partitions } = await start();
    const { stream, ended } = open(client);
    const defaults = { scope: "s", limit_key: "l", service: "Obj", handler: "hold", key: "k" };
    stream.write(start1);
    stream.write({ defaults });
    stream.write({ invocation: { offset: 0, payload } });
    stream.write({ invocation: { offset: 1, key: "other", payload } });
    stream.end();
    await ended;

    expect(partitions.requests).toMatchObject([
      { request: { target: { service: "Obj", key: "k", scope: "s" }, limitKey: "l" } },
      { request: { target: { service: "Obj", key: "other", scope: "s" }, limitKey: "l" } },
    ]);
  });

  test("hears of a record at fault once those before it are durable, and none behind it has begun", async () => {
    const { client, partitions } = await start();
    const { stream, answers, ended } = open(client);
    const { promise: durable, resolve: makeDurable } = Promise.withResolvers<void>();
    const reply = partitions.reply;
    partitions.reply = async (request) => {
      await durable;
      return reply(request);
    };
    const recordOf = (offset: number, key: string) => ({
      invocation: { offset, ...target, key, payload },
    });
    const faulty = { invocation: { offset: 1, service: "Nope" } };
    for (const each of [start1, recordOf(0, "a"), faulty, recordOf(2, "b")]) stream.write(each);
    await expect.poll(() => partitions.requests.length).toBe(1);
    makeDurable();

    expect((await ended).code).toBe(0);

    expect(answers).toMatchObject([
      { last_committed: 0, ack: {} },
      { last_committed: 0, error: { invocation_offset: 1, kind: 3 } },
    ]);
    expect(partitions.requests).toHaveLength(1);
  });

  test.each([
    [[{ invocation: target }], 2, "Protocol violation: Expecting Start message"],
    [[start1, start1], 2, "Protocol violation: Unexpected Start message"],
    [
      [start1, { invocation: { service: "Nope" } }],
      3,
      "Invocation target not found for invocation at offset 0: Unknown service Nope",
    ],
    [
      [start1, { invocation: { service: "Obj", handler: "hold" } }],
      4,
      "Bad request for invocation at offset 0: Missing required service key",
    ],
  ])("%j ends with an error", async (requests, kind, message) => {
    expect(await push(requests)).toMatchObject([{ error: { kind, message } }]);
  });
});

test("health knows the server, and each service", async () => {
  const { client, ingress } = await start();
  const check = (service: string) =>
    call(client, "grpc.health.v1.Health", "Check", service === "" ? {} : { service });

  expect(await check("")).toEqual({ status: 1 });
  expect(await check("Echo")).toEqual({ status: 1 });
  await expect(check("Nope")).rejects.toMatchObject({ code: 5 });
  await expect(check("a".repeat(2 ** 20))).rejects.toMatchObject({ code: 8 });
  ingress.retire();
  expect(await check("")).toEqual({ status: 2 });
});

test("health is watched until the node stops", async () => {
  const { client, schema, ingress } = await start();
  const stream = client.makeServerStreamRequest(
    "/grpc.health.v1.Health/Watch",
    encoder("grpc.health.v1.HealthCheckRequest"),
    decoder("grpc.health.v1.HealthCheckResponse"),
    { service: "Later" },
  );
  const ended = once(stream, "error");

  expect(await once(stream, "data")).toEqual([{ status: 3 }]);
  schema.handlers = [handlerOf("Later", "run")];
  schema.version += 1;
  expect(await once(stream, "data")).toEqual([{ status: 1 }]);
  ingress.retire();
  expect(await once(stream, "data")).toEqual([{ status: 2 }]);
  expect(await ended).toMatchObject([{ code: 14 }]);
});

describe.each(["v1", "v1alpha"])("reflection %s", (version) => {
  async function ask(requests: readonly Fields[]): Promise<Fields[]> {
    const { client } = await start();
    const stream = client.makeBidiStreamRequest(
      `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
      encoder("grpc.reflection.v1.ServerReflectionRequest"),
      decoder("grpc.reflection.v1.ServerReflectionResponse"),
    );
    const answers: Fields[] = [];
    for (const request of requests) {
      stream.write(request);
      const [answer] = await once(stream, "data");
      answers.push(answer as Fields);
    }
    stream.end();
    await once(stream, "end");
    return answers;
  }

  test("lists services, and describes them one question after the other", async () => {
    const answers = await ask([
      { list_services: "*" },
      { file_containing_symbol: "Echo.echo" },
      { file_by_filename: "google/protobuf/struct.proto" },
      { file_containing_symbol: "nope.Nope" },
    ]);

    const [list, echo, values, unknown] = answers as [Fields, Fields, Fields, Fields];
    const { service } = list["list_services_response"] as { service: { name: string }[] };
    const names = service.map(({ name }) => name);
    expect(names).toEqual(expect.arrayContaining(["Echo", INGRESS]));
    expect(names).not.toContain("Priv");
    expect(describedIn(echo)).toMatchObject({
      name: "Echo.proto",
      dependency: ["google/protobuf/struct.proto", "google/protobuf/wrappers.proto"],
      service: [{ name: "Echo" }],
    });
    expect(describedIn(values)["messageType"]).toHaveLength(3);
    expect(unknown["error_response"]).toMatchObject({ error_code: 5 });
  });
});

function describedIn(answer: Fields): Fields {
  const { file_descriptor_proto: files } = answer["file_descriptor_response"] as {
    file_descriptor_proto: Uint8Array[];
  };
  const type = protobuf.Root.fromJSON(descriptor as protobuf.INamespace).lookupType(
    "google.protobuf.FileDescriptorProto",
  );
  return type.toObject(type.decode(files[0] as Uint8Array));
}

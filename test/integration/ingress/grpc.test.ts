// The ingress as clients of gRPC see it: `grpc-js`, and gRPC-Web over what browsers have.
import { once } from "node:events";
import { connect } from "node:http2";
import { gzipSync } from "node:zlib";
import { Client, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { afterEach, describe, expect, test } from "vitest";
import { jsonToProtobufValue, protobufValueToJson } from "#api/ingress/grpc/json-value";
import type { InvocationRequest } from "#core/model/index";
import { TestIngress } from "./support.ts";

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function start(http2: "own" | "node" = "own") {
  const ingress = await new TestIngress({ http2 }).start();
  cleanups.push(() => ingress.ingress.close());
  const client = new Client(`127.0.0.1:${ingress.port}`, credentials.createInsecure());
  cleanups.push(() => client.close());
  return { ingress, client };
}

const toMessage = (value: unknown): Buffer =>
  Buffer.from(jsonToProtobufValue(Buffer.from(JSON.stringify(value))));
/** Wrapped, since `grpc-js` takes null for no message. */
const fromMessage = (message: Buffer) => ({
  value: JSON.parse(protobufValueToJson(message)) as unknown,
});

/** The invocations that reached a partition. */
function appendedTo({ partitions }: TestIngress): InvocationRequest[] {
  return partitions.requests.flatMap((request) =>
    request.kind === "append-invocation" ? [request.request] : [],
  );
}

interface Called {
  readonly value: unknown;
  readonly headers: Metadata;
}

/** Calls a method that takes and gives JSON; rejects with a `ServiceError`. */
function call(
  client: Client,
  method: string,
  { input = null as unknown, metadata = {} as Readonly<Record<string, string>> } = {},
): Promise<Called> {
  const { promise, resolve, reject } = Promise.withResolvers<Called>();
  const sent = new Metadata();
  for (const [name, value] of Object.entries(metadata)) sent.set(name, value);
  let headers = new Metadata();
  client
    .makeUnaryRequest(method, toMessage, fromMessage, input, sent, (error, answer) => {
      if (error === null) resolve({ value: answer?.value, headers });
      else reject(error);
    })
    .on("metadata", (received: Metadata) => {
      headers = received;
    });
  return promise;
}

describe.each(["own", "node"] as const)("over the %s server", (http2) => {
  test("a handler is a method that takes and gives JSON", async () => {
    const { ingress, client } = await start(http2);

    const { value, headers } = await call(client, "/Echo/echo", {
      input: { a: [1, "ü"] },
      metadata: { "x-own": "1", "idempotency-key": "i" },
    });

    expect(value).toEqual({ a: [1, "ü"] });
    expect(String(headers.get("x-restate-id"))).toMatch(/^inv_1/);
    const [request] = appendedTo(ingress);
    expect(request).toMatchObject({ idempotencyKey: "i", target: { service: "Echo" } });
    expect(new Map(request?.headers)).toEqual(
      new Map([
        ["x-restate-ingress-path", "/Echo/echo"],
        ["content-type", "application/json"],
        ["x-own", "1"],
        ["user-agent", expect.stringContaining("grpc-node-js")],
        ["accept-encoding", expect.any(String)],
      ]),
    );
  });

  test.each([
    // The health check of load balancers at AWS, which expect the status 12.
    ["/AWS.ALB/healthcheck", {}, undefined],
    ["/Echo/echo", { "grpc-encoding": "snappy" }, "identity,gzip"],
  ])("%s with %j ends as unimplemented", async (path, encoding, accepted) => {
    const { ingress } = await start(http2);
    const session = connect(`http://127.0.0.1:${ingress.port}`);
    cleanups.push(() => session.destroy());
    const type = { "content-type": "application/grpc" };

    const stream = session.request({ ":method": "POST", ":path": path, ...type, ...encoding });
    stream.end(accepted && Buffer.from([1, 0, 0, 0, 1, 0]));
    stream.resume();
    const [[headers], [trailers]] = await Promise.all([
      once(stream, "response"),
      once(stream, "trailers"),
    ]);

    expect(trailers).toMatchObject({ "grpc-status": "12" });
    expect(headers["grpc-accept-encoding"]).toBe(accepted);
    // With a length of 0, nginx would take the headers for the whole response, and drop the status.
    expect(headers).not.toHaveProperty("content-length");
  });

  test("many calls share a connection", async () => {
    const { client } = await start(http2);

    const inputs = Array.from({ length: 500 }, (_, index) => index);
    const answers = await Promise.all(inputs.map((input) => call(client, "/Echo/echo", { input })));

    expect(answers.map(({ value }) => value)).toEqual(inputs);
  });
});

describe("metadata", () => {
  test("names the key, the scope and the limit key", async () => {
    const { ingress, client } = await start();
    const scoped = { "stet-scope": "s", "stet-limit-key": "a/b/" };

    await call(client, "/Obj/hold", { metadata: { "stet-key": "k 1", ...scoped } });
    const binary = new Metadata();
    binary.set("stet-key-bin", Buffer.from("schlüssel"));
    await new Promise((resolve, reject) => {
      client.makeUnaryRequest("/Obj/hold", toMessage, fromMessage, null, binary, (error, value) =>
        error === null ? resolve(value) : reject(error),
      );
    });

    expect(appendedTo(ingress)).toMatchObject([
      { target: { key: "k 1", scope: "s" }, limitKey: "a/b" },
      { target: { key: "schlüssel", scope: undefined } },
    ]);
  });

  test("turns a call into a send, at once or later", async () => {
    const { ingress, client } = await start();

    const sent = await call(client, "/Echo/echo", { metadata: { "stet-send": "true" } });
    await call(client, "/Echo/echo", { metadata: { "stet-delay": "1h" } });

    expect(sent.value).toBeNull();
    const [now, later] = appendedTo(ingress);
    expect(now?.executionTimeMs).toBeUndefined();
    expect(later?.executionTimeMs).toBeGreaterThan(0);
  });
});

describe("what fails has a status, a text and a code", () => {
  test.each([
    ["/Nope/echo", {}, 12, "SERVICE_NOT_FOUND"],
    ["/Echo/nope", {}, 12, "HANDLER_NOT_FOUND"],
    ["/Priv/echo", {}, 9, "SERVICE_NOT_PUBLIC"],
    ["/Obj/hold", {}, 3, "INVALID_ARGUMENT"],
    ["/Echo/echo", { "stet-key": "k" }, 3, "INVALID_ARGUMENT"],
    ["/Echo/echo", { "stet-scope": "a b" }, 3, "INVALID_ARGUMENT"],
    ["/Echo/echo", { "stet-delay": "soon" }, 3, "INVALID_ARGUMENT"],
    ["/grpc.health.v1.Health/Nope", {}, 12, "NOT_SUPPORTED"],
  ] as const)("%s with %j", async (method, metadata, code, reason) => {
    const { client } = await start();

    const error = await call(client, method, { metadata }).catch((error: ServiceError) => error);

    expect(error).toMatchObject({ code });
    const [details] = (error as ServiceError).metadata.get("grpc-status-details-bin");
    expect(String(details)).toContain(reason);
  });

  test("of an invocation: with its message, in any language", async () => {
    const { ingress, client } = await start();
    const failure = { code: 404, message: "ohne Schlüssel: 100 %\n", stacktrace: undefined };
    ingress.partitions.reply = () => ({
      kind: "result",
      target: undefined,
      invocationId: "inv_1x" as never,
      result: { kind: "failure", failure: { ...failure, metadata: [["k", "v"]] } },
      expiresAtMs: undefined,
    });

    const error = await call(client, "/Echo/echo").catch((error: ServiceError) => error);

    expect(error).toMatchObject({ code: 5, details: failure.message });
  });
});

test("a compressed message is unpacked, up to the limit", async () => {
  const { ingress } = await start();
  const send = async (value: unknown) => {
    const packed = gzipSync(toMessage(value));
    const body = Buffer.concat([Buffer.from([1, 0, 0, 0, 0]), packed]);
    body.writeUInt32BE(packed.length, 1);
    const response = await fetch(`http://127.0.0.1:${ingress.port}/Echo/echo`, {
      method: "POST",
      headers: { "content-type": "application/grpc-web+proto", "grpc-encoding": "gzip" },
      body,
    });
    return Buffer.from(await response.arrayBuffer()).toString("latin1");
  };

  expect(await send("packed")).toMatch(/packed.*grpc-status: 0\r\n$/s);
  expect(await send("a".repeat(2_000_000))).toContain("grpc-status: 8\r\n");
});

test("browsers call with gRPC-Web, also as text", async () => {
  const { ingress } = await start();
  const frame = Buffer.concat([Buffer.from([0, 0, 0, 0, 4]), Buffer.from([0x1a, 2, 104, 105])]);

  const response = await fetch(`http://127.0.0.1:${ingress.port}/Echo/echo`, {
    method: "POST",
    headers: { "content-type": "application/grpc-web-text", origin: "http://page" },
    body: frame.toString("base64"),
  });
  const body = Buffer.from(await response.text(), "base64");

  expect(response.headers.get("access-control-allow-origin")).toBe("http://page");
  expect(body.subarray(0, frame.length)).toEqual(frame);
  expect(body.subarray(frame.length + 5).toString()).toBe("grpc-status: 0\r\n");
});

test("gRPC itself is not possible over HTTP/1.1, and the answer says so", async () => {
  const { ingress } = await start();

  const response = await fetch(`http://127.0.0.1:${ingress.port}/Echo/echo`, {
    method: "POST",
    headers: { "content-type": "application/grpc" },
    body: Buffer.alloc(5),
  });

  expect(response.status).toBe(501);
  expect(await response.json()).toMatchObject({ message: expect.stringContaining("HTTP/2") });
});

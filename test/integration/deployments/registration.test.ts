// Registrations as people make them, with a real node and deployments as they are in practice.
import { once } from "node:events";
import {
  createServer,
  type Http2Server,
  type Http2ServerRequest,
  type Http2ServerResponse,
} from "node:http2";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { type Context, createEndpointHandler, service } from "@restatedev/restate-sdk";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";

type Handler = (request: Http2ServerRequest, response: Http2ServerResponse) => void;

const MANIFEST_TYPE = "application/vnd.restate.endpointmanifest.v1+json";
const ERROR_PAGE_BYTES = 18 * 1024 * 1024;

let node: NodeProcess;
const servers: Http2Server[] = [];

beforeAll(async () => {
  node = await NodeProcess.start({
    settings: { DEFAULT_RETRY_POLICY__INITIAL_INTERVAL: "20ms", LOG_FILTER: "debug" },
  });
});
afterAll(() => node.dispose());
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

async function serve(handler: Handler, port = 0): Promise<string> {
  const server = createServer(handler);
  servers.push(server);
  await once(server.listen(port, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Answers every request with a manifest of one service, written in some way. */
function manifestOf(
  name: string,
  write: (json: string) => Uint8Array,
  headers: Readonly<Record<string, string>> = {},
): Handler {
  const manifest = {
    protocolMode: "BIDI_STREAM",
    minProtocolVersion: 5,
    maxProtocolVersion: 5,
    services: [{ name, ty: "SERVICE", handlers: [{ name: "greet" }] }],
  };
  return (_, response) => {
    response.writeHead(200, { "content-type": MANIFEST_TYPE, ...headers });
    response.end(write(JSON.stringify(manifest)));
  };
}

async function post(url: string, body: object) {
  const headers = { "content-type": "application/json", accept: "application/json" };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  return { status: response.status, text: await response.text() };
}

function register(uri: string, more: object = {}) {
  return post(`${node.admin}/deployments`, { uri, ...more });
}

describe("a deployment is registered", () => {
  test("though its gateway compresses the manifest", async () => {
    const encoding = { "content-encoding": "gzip" };
    const uri = await serve(manifestOf("Zipped", (json) => gzipSync(json), encoding));

    const { status, text } = await register(uri);

    expect([status, text]).toEqual([201, expect.stringContaining('"name":"Zipped"')]);
  });

  test("though its manifest starts with a byte order mark", async () => {
    const uri = await serve(manifestOf("Marked", (json) => Buffer.from(`\ufeff${json}`)));

    const { status, text } = await register(uri);

    expect([status, text]).toEqual([201, expect.stringContaining('"name":"Marked"')]);
  });

  test("though it refuses connections at first", async () => {
    const [port = 0] = await findFreePorts(1);
    const registering = register(`http://127.0.0.1:${port}`);
    await sleep(500);
    await serve(
      manifestOf("Late", (json) => Buffer.from(json)),
      port,
    );

    const { status, text } = await registering;

    expect([status, text]).toEqual([201, expect.stringContaining('"name":"Late"')]);
  });
});

describe("a refusal says what is wrong", () => {
  test.each([
    [
      "ftp://127.0.0.1/",
      "The scheme 'ftp' is not supported; use http://, https://, grpc:// or grpcs://",
    ],
    ["http://me:secret@127.0.0.1:9080", "'additional_headers', such as authorization"],
  ])("with the address %s", async (uri, problem) => {
    const { status, text } = await register(uri);

    expect([status, text]).toEqual([400, expect.stringContaining(problem)]);
    expect(text).not.toContain("secret");
  });

  test("with an error page of any size", async () => {
    const uri = await serve((_, response) => {
      response.stream.on("error", () => {});
      response.writeHead(403);
      response.end(Buffer.alloc(ERROR_PAGE_BYTES, "Nobody may. "));
    });

    const { status, text } = await register(uri);

    expect([status, text]).toEqual([500, expect.stringContaining("status code '403 Forbidden'")]);
    expect(text).toContain("Nobody may.");
    expect(text.length).toBeLessThan(10_000);
  });
});

test("a node reads each change of its registry once, however many partitions it has", async () => {
  const count = () => node.log.split('"document":"schema/registry"').length;
  const uri = await serve(manifestOf("Once", (json) => Buffer.from(json)));
  const before = count();

  await register(uri);

  expect(count() - before).toBe(1);
});

test("a call whose deployment was overwritten by one without its service says so", async () => {
  const started = Promise.withResolvers<void>();
  const greet = async (context: Context) => {
    await context.run("step", () => started.resolve());
    throw new Error("not yet");
  };
  const before = service({ name: "Before", handlers: { greet } });
  const after = service({ name: "After", handlers: { greet: async () => "hello" } });
  let handler = createEndpointHandler({ services: [before], logger: () => {} });
  const uri = await serve((request, response) => handler(request, response));
  await register(uri);
  await post(`${node.ingress}/Before/greet/send`, {});
  await started.promise;

  handler = createEndpointHandler({ services: [after], logger: () => {} });
  await register(uri, { force: true });

  const query = "SELECT last_failure FROM sys_invocation WHERE target_service_name = 'Before'";
  await expect
    .poll(async () => (await post(`${node.admin}/query`, { query })).text)
    .toContain("no longer has the handler Before/greet: it was overwritten by one without it");
  expect((await post(`${node.ingress}/Before/greet`, {})).text).toContain("Before");
});

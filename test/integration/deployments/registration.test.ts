// Registrations as people make them, with a real node and deployments as they are in practice.
import { once } from "node:events";
import { readFileSync } from "node:fs";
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
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import { findFreePorts } from "#fixtures/free-ports";
import { GoogleMock, INVOKER_ACCOUNT, MACHINE_ACCOUNT } from "#fixtures/google-mock";
import { NodeProcess } from "#fixtures/node-process";
import { StetProcess } from "#fixtures/stet-process";

type Handler = (request: Http2ServerRequest, response: Http2ServerResponse) => void;

const MANIFEST_TYPE = "application/vnd.restate.endpointmanifest.v1+json";
const ERROR_PAGE_BYTES = 18 * 1024 * 1024;

const google = await GoogleMock.start();
let node: NodeProcess;
const servers: Http2Server[] = [];

beforeAll(async () => {
  node = await NodeProcess.start({
    settings: {
      ...google.variables,
      DEFAULT_RETRY_POLICY__INITIAL_INTERVAL: "20ms",
      LOG_FILTER: "debug",
    },
  });
});
afterAll(async () => {
  await node.dispose();
  google.close();
});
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

describe("a private Cloud Run service", () => {
  const auth = { GoogleIdToken: {} };

  /** Serves a service behind Cloud Run's check, and notes the paths that passed it. */
  async function servePrivately(name: string, invoker: string) {
    const greet = (context: Context) => context.run("greet", () => "hello");
    const nap = (context: Context) => context.sleep({ days: 1 });
    const services = [service({ name, handlers: { greet, nap } })];
    const handler = createEndpointHandler({ services, logger: () => undefined });
    const front = { uri: "", invoker, admitted: [] as string[] };
    front.uri = await serve((request, response) => {
      void google.callerOf(request.headers, front.uri).then((caller) => {
        if (caller !== front.invoker) return void response.writeHead(caller ? 403 : 401).end();
        front.admitted.push(request.url);
        handler(request, response);
      });
    });
    return front;
  }

  test("gets one token for discovery, attempts, the replay check and an update", async () => {
    const { uri, admitted } = await servePrivately("Private", INVOKER_ACCOUNT);
    const before = google.issued.length;

    const flags = ["--gcp-impersonate-service-account", INVOKER_ACCOUNT, "--require-replay", "-y"];
    const environment = { RESTATE_ADMIN_URL: node.admin };
    const command = new StetProcess(["deployments", "register", uri, ...flags], { environment });
    expect(await command.whenEnded(), command.output).toBe(0);
    const calls = [1, 2, 3].map(() => post(`${node.ingress}/Private/greet`, {}));
    expect((await Promise.all(calls)).map(({ text }) => text)).toEqual(Array(3).fill('"hello"'));
    await post(`${node.ingress}/Private/nap/send`, {});
    const query = "SELECT id FROM sys_invocation WHERE target = 'Private/nap' AND journal_size > 1";
    await expect
      .poll(async () => (await post(`${node.admin}/query`, { query })).text)
      .toContain("inv_");
    const updated = await fetch(`${node.admin}/deployments/${/dp_\w+/.exec(command.output)}`, {
      method: "PATCH",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ uri: `${uri}/v2`, require_replay: true }),
    });

    const GoogleIdToken = { audience: uri, impersonate_service_account: INVOKER_ACCOUNT };
    expect(await updated.json()).toMatchObject({ uri: `${uri}/v2`, auth: { GoogleIdToken } });
    expect(admitted).toContain("/v2/invoke/Private/nap");
    expect(google.issued).toHaveLength(before + 1);
    expect(readFileSync(node.logFile, "utf8")).not.toContain(google.issued.at(-1)?.split(".")[2]);
  });

  test.each([
    [{}, `Grant roles/run.invoker on the service to ${MACHINE_ACCOUNT}`],
    [{ audience: "other" }, "accepts the audience other"],
    [{ impersonate_service_account: MACHINE_ACCOUNT }, "serviceAccountOpenIdTokenCreator"],
  ])("is not registered with %j, and the error says what helps", async (GoogleIdToken, advice) => {
    const { uri } = await servePrivately("Closed", INVOKER_ACCOUNT);

    const { status, text } = await register(uri, { auth: { GoogleIdToken } });

    expect([status, text]).toEqual([500, expect.stringContaining(advice)]);
    expect(text).not.toContain("META0003");
  });

  test("that loses its IAM role fails attempts with their own code, until it is back", async () => {
    const front = await servePrivately("Revoked", MACHINE_ACCOUNT);
    await register(front.uri, { auth });
    front.invoker = INVOKER_ACCOUNT;

    const call = post(`${node.ingress}/Revoked/greet`, {});
    const query =
      "SELECT last_failure, last_failure_error_code FROM sys_invocation " +
      "WHERE target_service_name = 'Revoked'";
    const failure = async () => (await post(`${node.admin}/query`, { query })).text;
    await vi.waitFor(
      async () => expect(await failure()).toMatch(/roles\/run.invoker.*"ID_TOKEN_FAILED"/),
      { timeout: 50_000 },
    );
    front.invoker = MACHINE_ACCOUNT;

    expect((await call).text).toBe('"hello"');
  });
});

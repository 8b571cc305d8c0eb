// A real node, and the official SDK's handler behind a mock of Lambda and STS.
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { createEndpointHandler } from "@restatedev/restate-sdk/lambda";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import {
  AwsMock,
  functionArn,
  type LambdaFunction,
  lambdaError,
  type MockAnswer,
  ROLE_ARN,
} from "#fixtures/aws-mock";
import { NodeProcess } from "#fixtures/node-process";
import { StetProcess } from "#fixtures/stet-process";
import * as library from "#libraries/handlers/index";

type Json = Record<string, unknown>;

const MEBIBYTE = 1024 * 1024;
const PATIENTLY = { timeout: 50_000 };
let aws: AwsMock;
let node: NodeProcess;

beforeAll(async () => {
  aws = await AwsMock.start();
  aws.externalIds.set(ROLE_ARN, "tenant-7");
  const settings = { ...aws.variables, AWS_EXTERNAL_ID: "tenant-7", DEFAULT_NUM_PARTITIONS: "1" };
  node = await NodeProcess.start({ settings });
});

afterAll(async () => {
  await node.dispose();
  aws.close();
});

/** A function with one object of the same name. */
function functionOf(name: string, step = "charge"): LambdaFunction {
  const handlers = {
    order: async (context: restate.ObjectContext, sleepMs: number) => {
      const result = await context.run(step, () => sleep(20, "charged"));
      if (sleepMs > 0) await context.sleep(sleepMs);
      return result;
    },
    echo: (_: restate.ObjectContext, text: string) => Promise.resolve(text),
    noise: (_: restate.ObjectContext, bytes: number) => Promise.resolve(noise(bytes)),
    put: (context: restate.ObjectContext, key: string) =>
      Promise.resolve(context.set(key, noise(2 * MEBIBYTE))),
    size: async (context: restate.ObjectContext, key: string) =>
      (await context.get<string>(key))?.length,
  };
  return createEndpointHandler({
    services: [restate.object({ name, handlers })],
    logger: () => undefined,
  });
}

/** Text that compression shrinks by a quarter at most. */
function noise(bytes: number): string {
  return randomBytes((bytes * 3) / 4).toString("base64");
}

async function ask(route: string, body?: unknown, origin = node.admin) {
  const [method = "", path] = route.split(" ");
  const response = await fetch(`${origin}${path}`, {
    method,
    headers: { "content-type": "application/json", accept: "application/json" },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  return { status: response.status, json: JSON.parse(text || "{}") as Json };
}

const call = async (path: string, input: unknown) =>
  (await ask(`POST /${path}`, input, node.ingress)).json;
const rows = async (query: string) => (await ask("POST /query", { query })).json["rows"] as Json[];
const callsOf = (name: string) =>
  aws.calls.filter((each) => each.name === name && each.path !== "/discover");

async function deploy(name: string, fields: Json = {}, run = functionOf(name)): Promise<string> {
  aws.functions.set(name, run);
  const { status, json } = await ask("POST /deployments", { arn: functionArn(name), ...fields });
  expect({ status, json }).toMatchObject({ status: 201 });
  return String(json["id"]);
}

/** Sends a call, waits for a failed attempt, and kills the invocation. */
async function failureOf(path: string, input: unknown): Promise<string> {
  const id = (await call(`${path}/send`, input))["invocationId"];
  const query = `SELECT last_failure AS text FROM sys_invocation WHERE id = '${id}'`;
  const failure = await vi.waitUntil(async () => (await rows(query))[0]?.["text"], PATIENTLY);
  await ask(`PATCH /invocations/${id}/kill`);
  return String(failure);
}

async function stet(...words: string[]) {
  const command = new StetProcess(words, { environment: { RESTATE_ADMIN_URL: node.admin } });
  return { code: await command.whenEnded(), output: command.output };
}

test("a function is listed as by the original, and called with its role and headers", async () => {
  const fields = { assume_role_arn: ROLE_ARN, additional_headers: { "x-tenant": "7" } };
  const id = await deploy("Shop", fields);

  const result = await call("Shop/a/order", 200);

  const arn = functionArn("Shop");
  const { json: shown } = await ask(`GET /deployments/${id}`);
  expect(result).toBe("charged");
  expect(shown).toMatchObject({ type: "lambda", arn, compression: "Zstd", ...fields });
  expect(Object.keys(shown).filter((key) => /uri|http|protocol_type/.test(key))).toEqual([]);
  expect(await rows(`SELECT ty, endpoint FROM sys_deployment WHERE id = '${id}'`)).toEqual([
    { ty: "lambda", endpoint: arn },
  ]);
  const own = { "x-restate-cluster-name": "test", "stet-ingress-url": node.ingress };
  const headers = { "x-tenant": "7", "accept-encoding": "zstd", ...own };
  const each = { identity: ROLE_ARN, path: "/invoke/Shop/order", httpMethod: "POST", headers };
  expect(callsOf("Shop")).toMatchObject([each, each, each]);
  expect(aws.assumed).toMatchObject([{ RoleArn: ROLE_ARN, ExternalId: "tenant-7", by: "user" }]);
});

test("keys that Lambda calls expired are replaced", async () => {
  await deploy("Expiring", { assume_role_arn: ROLE_ARN });
  await call("Expiring/a/echo", "");

  aws.expireKeys();
  await call("Expiring/a/echo", "");

  expect(new Set(callsOf("Expiring").map(({ key }) => key)).size).toBe(2);
});

test("an update changes the role, or the version together with its role", async () => {
  const update = `PATCH /deployments/${await deploy("Moving")}`;
  const shown = [];

  for (const change of [
    { assume_role_arn: ROLE_ARN },
    { additional_headers: {} },
    { arn: functionArn("Moving", "$LATEST") },
  ]) {
    const { json } = await ask(update, change);
    await call("Moving/a/echo", "");
    shown.push([String(json["arn"]).split(":")[7], callsOf("Moving").at(-1)?.identity]);
  }

  expect(shown).toEqual([
    ["1", ROLE_ARN],
    ["1", ROLE_ARN],
    ["$LATEST", "user"],
  ]);
  expect((await ask(update, { use_http_11: true })).json["message"]).toContain(
    "the deployment type is lambda while the update options are for type http",
  );
});

test("stet registers a function, and the replay check and serdes reach it", async () => {
  aws.functions.set("Old", functionOf("Orders"));
  aws.functions.set("New", functionOf("Orders", "pay"));
  const role = ["--assume-role-arn", ROLE_ARN];

  const registered = await stet("deployments", "register", functionArn("Old"), ...role, "--yes");
  await call("Orders/a/order/send", 86_400_000);
  const query = "SELECT journal_size FROM sys_invocation WHERE target = 'Orders/a/order'";
  // The journal has its input, the step with its result, and the sleep.
  await expect.poll(() => rows(query)).toEqual([{ journal_size: 4 }]);
  const [listed, replayed, refused] = await Promise.all([
    stet("deployments", "list"),
    stet("replay", "--deployment", functionArn("New"), ...role),
    stet("deployments", "register", functionArn("New"), ...role, "--require-replay", "--yes"),
  ]);
  await ask("POST /internal/services/Orders/serdes/decode/order/input", 1);

  expect(registered).toEqual({ code: 0, output: expect.stringContaining("is registered") });
  expect(listed.output).toContain(functionArn("Old"));
  const differs = { code: 1, output: expect.stringContaining("0 of 1 calls take the same steps") };
  expect([replayed, refused]).toEqual([differs, differs]);
  expect(callsOf("New")[0]?.identity).toBe(ROLE_ARN);
  expect(callsOf("Old").at(-1)).toMatchObject({
    identity: ROLE_ARN,
    path: "/serdes/Orders/decode/order/input",
  });
});

test("a function that is missing, forbidden or streaming is not registered", async () => {
  const manifest = {
    protocolMode: "BIDI_STREAM",
    minProtocolVersion: 5,
    maxProtocolVersion: 6,
    services: [],
  };
  const headers = { "Content-Type": "application/vnd.restate.endpointmanifest.v3+json" };
  aws.functions.set("Bidi", async () => ({
    statusCode: 200,
    headers,
    body: JSON.stringify(manifest),
  }));
  aws.externalIds.set(`${ROLE_ARN}2`, "another tenant");
  const messageOf = async (name: string, fields = {}) =>
    (await ask("POST /deployments", { arn: functionArn(name), ...fields })).json["message"];

  const messages = [
    await messageOf("Gone"),
    await messageOf("Gone", { assume_role_arn: `${ROLE_ARN}2` }),
    await messageOf("Bidi"),
  ];

  const start = `[META0003] error when calling '${functionArn("Gone")}': `;
  expect(messages).toEqual([
    expect.stringContaining(
      `${start}lambda service returned error: service error: ResourceNotFound`,
    ),
    expect.stringContaining(`${start}STS refused the role ${ROLE_ARN}2: AccessDenied`),
    expect.stringContaining("[META0015] the function asks for bidirectional streams"),
  ]);
});

test("large requests and results travel compressed, small ones plain", async () => {
  await deploy("Large");
  const text = "order ".repeat(2 * MEBIBYTE);

  const results = [await call("Large/a/echo", "small"), await call("Large/a/echo", text)];

  expect(results.map((each) => String(each).length)).toEqual([5, text.length]);
  const encodings = callsOf("Large").map(({ headers }) => headers["content-encoding"]);
  expect(encodings).toEqual([undefined, "zstd"]);
});

test("what exceeds the limit of Lambda fails with advice, a request without being sent", async () => {
  await deploy("Huge");

  const request = await failureOf("Huge/a/echo", noise(7 * MEBIBYTE));
  const sent = callsOf("Huge").length + (aws.refusals.get("Huge") ?? 0);
  const result = await failureOf("Huge/b/noise", 7 * MEBIBYTE);

  expect(sent).toBe(0);
  expect(request).toMatch(
    /has at least \d+ bytes in base64, and AWS Lambda takes at most 6291456.*S3/,
  );
  expect(result).toMatch(/ResponseSizeTooLarge.*keep large results in a store/);
});

test("an object whose state exceeds the limit reads it on demand", async () => {
  await deploy("Full");

  for (const key of ["a", "b", "c", "d"]) await call("Full/a/put", key);

  expect(await call("Full/a/size", "d")).toBe(2 * MEBIBYTE);
});

test("calls beyond the concurrency of a function wait, and no attempt fails", async () => {
  const run = functionOf("Narrow");
  await deploy("Narrow", {}, async (event, context) => {
    // No call ends before one has found the function busy.
    while (event.path !== "/discover" && !aws.refusals.has("Narrow")) await sleep(10);
    return await run(event, context);
  });
  aws.concurrency.set("Narrow", 4);

  const keys = Array.from({ length: 100 }, (_, key) => key);
  const results = await Promise.all(keys.map((key) => call(`Narrow/${key}/order`, 0)));

  expect(results).toEqual(keys.map(() => "charged"));
  expect(aws.refusals.get("Narrow")).toBeGreaterThan(0);
  expect(node.log).not.toContain(`calling '${functionArn("Narrow")}'`);
});

test("after a kill, the next call of the key waits until the function has returned", async () => {
  const run = functionOf("Killed");
  const held = Promise.withResolvers<void>();
  await deploy("Killed", {}, async (event, context) => {
    if (event.path.endsWith("/order")) await held.promise;
    return await run(event, context);
  });
  const id = (await call("Killed/a/order/send", 0))["invocationId"];
  await vi.waitUntil(() => callsOf("Killed").length > 0, PATIENTLY);
  await call("Killed/a/echo/send", "");

  await ask(`PATCH /invocations/${id}/kill`);
  await call("Killed/b/size", "");
  const meanwhile = callsOf("Killed").map(({ path }) => path.split("/").at(-1));
  held.resolve();

  expect(meanwhile).toEqual(["order", "size"]);
  expect(await call("Killed/a/echo", "next")).toBe("next");
});

const SERVICE = "lambda service returned error: service error:";
const CRASH = '{"errorType":"Sandbox.Timedout"}';

test("a call does not move while the function that would pin it still runs", async () => {
  const [started, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const bad: LambdaFunction = async (event, context) => {
    if (!`${event.path}`.endsWith("/discover")) {
      started.resolve();
      await gate.promise;
    }
    return await functionOf("Moved")(event, context);
  };
  await deploy("MovedBad", {}, bad);
  const id = (await call("Moved/a/order/send", 200))["invocationId"];
  await started.promise;
  const good = await deploy("MovedGood", {}, functionOf("Moved"));
  const row = async () => (await rows(`SELECT * FROM sys_invocation WHERE id = '${id}'`))[0];
  const move = async () => (await ask(`PATCH /invocations/${id}/resume?deployment=latest`)).status;
  await ask(`PATCH /invocations/${id}/pause`);

  const early = await move();
  gate.resolve();
  await vi.waitUntil(async () => (await row())?.["status"] === "paused", PATIENTLY);

  expect([early, await move(), (await row())?.["pinned_deployment_id"]]).toEqual([409, 200, good]);
});

test.concurrent.for<[string, MockAnswer, string]>([
  [
    "Throttled",
    lambdaError(429, "TooManyRequestsException", "Rate Exceeded."),
    `${SERVICE} TooManyRequestsException: Rate Exceeded. The node has slowed down`,
  ],
  [
    "Deleted",
    lambdaError(404, "ResourceNotFoundException", "No"),
    `${SERVICE} ResourceNotFoundException: No. Check the ARN`,
  ],
  [
    "Denied",
    lambdaError(403, "AccessDeniedException:http://x", "No"),
    `${SERVICE} AccessDeniedException: No. The node's identity`,
  ],
  [
    "Refused",
    lambdaError(413, "RequestEntityTooLargeException", "No"),
    `${SERVICE} RequestEntityTooLargeException: No`,
  ],
  [
    "Quoting",
    lambdaError(403, "InvalidSignatureException", "No\nx-amz-security-token:a"),
    `${SERVICE} InvalidSignatureException: No. Check the secret key`,
  ],
  [
    "Late",
    [200, CRASH, { "x-amz-function-error": "Unhandled" }],
    `function returned an error during execution: ${CRASH}. Raise the timeout`,
  ],
  ["Foreign", [200, "null"], "function response could not be deserialized: it has no statusCode"],
])(
  "the attempt fails with the reason if the function is %s",
  async ([name, fault, text], { expect }) => {
    await deploy(name);
    aws.faults.set(name, fault);

    expect(await failureOf(`${name}/a/echo`, "")).toContain(
      `error when calling '${functionArn(name)}': ${text}`,
    );
  },
);

test("a status of the function counts as over HTTP, and a retry follows", async () => {
  await deploy("Broken");
  aws.faults.set("Broken", [200, '{"statusCode":500}']);
  const failure = await failureOf("Broken/a/echo", "");
  const refusals = aws.refusals.get("Broken") ?? 0;

  const result = call("Broken/b/echo", "mended");
  await vi.waitUntil(() => (aws.refusals.get("Broken") ?? 0) > refusals, PATIENTLY);
  aws.faults.delete("Broken");

  expect(failure).toContain("unexpected http status code: 500");
  expect(await result).toBe("mended");
});

test("a service of the library runs in the SDK's adapter", async () => {
  const order = (context: library.Context<unknown>, items: string[]) =>
    Promise.all(items.map((item) => context.step(item, () => `${item} packed`)));
  const shop = library.service({ name: "Library", scope: "none", handlers: { order } });
  await deploy("Library", {}, createEndpointHandler({ services: [shop], logger: () => undefined }));

  expect(await call("Library/order", ["tea", "cup"])).toEqual(["tea packed", "cup packed"]);
});

/** Statuses and bodies are those that the original answered to the same requests. */
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { type AdminHarness, manifestOf, startAdmin } from "./admin-harness.ts";

let admin: AdminHarness;
let discoverError: Error | undefined;
/** Requests of discovery that fail with it. */
let failuresLeft: number;

const GREETER = {
  name: "Greeter",
  ty: "SERVICE",
  documentation: "Doc of greeter",
  metadata: { a: "b" },
  handlers: [
    {
      name: "greet",
      input: {
        required: true,
        contentType: "application/json",
        jsonSchema: { type: "string", title: "Name" },
      },
      output: { contentType: "application/json", jsonSchema: { type: "object" } },
      documentation: "says hi",
    },
    {
      name: "tuned",
      inactivityTimeout: 1500,
      abortTimeout: 90_061_000,
      journalRetention: 0,
      enableLazyState: true,
      ingressPrivate: true,
      retryPolicyMaxAttempts: 5,
      retryPolicyOnMaxAttempts: "KILL",
      retryPolicyInitialInterval: 250,
    },
    { name: "none", input: {}, output: {} },
    {
      name: "opt",
      input: { contentType: "application/json" },
      output: { contentType: "text/plain", setContentTypeIfEmpty: true },
    },
  ],
};
const FLOW = {
  name: "Flow",
  ty: "WORKFLOW",
  handlers: [
    { name: "run", ty: "WORKFLOW", workflowCompletionRetention: 7_200_000 },
    { name: "signal", ty: "SHARED" },
  ],
};
const URI = "http://127.0.0.1:9080/a";
const UNKNOWN_ID = "dp_16TSSoH38joOpW4KIJW9MPL";

beforeEach(async () => {
  discoverError = undefined;
  failuresLeft = Infinity;
  admin = await startAdmin({
    discoverError: () => (failuresLeft-- > 0 ? discoverError : undefined),
  });
  admin.manifests["/a"] = manifestOf([GREETER, FLOW]);
});

afterEach(() => admin.close());

async function register(body: object = {}): Promise<string> {
  const reply = await admin.call("POST", "/deployments", { uri: URI, ...body });
  return String((reply.json as { id: string }).id);
}

describe("registration", () => {
  test("creates, discovers with the headers, and answers with the services", async () => {
    const reply = await admin.call("POST", "/deployments", {
      uri: URI,
      use_http_11: true,
      additional_headers: { "X-Foo": "bar" },
      metadata: { m: "1" },
    });
    expect(reply.status).toBe(201);
    expect(reply.headers.get("location")).toBe(`deployments/${reply.json.id}`);
    expect(reply.json).toMatchObject({
      min_protocol_version: 5,
      max_protocol_version: 6,
      sdk_version: "mock/1.0",
    });
    expect(reply.json.services[0]).toEqual({
      name: "Greeter",
      ty: "Service",
      handlers: [
        {
          name: "greet",
          documentation: "says hi",
          public: true,
          input_description: "JSON 'Name'",
          output_description: "JSON object",
          input_json_schema: { title: "Name", type: "string" },
          output_json_schema: { type: "object" },
          retry_policy: { max_attempts: null },
        },
        {
          name: "tuned",
          journal_retention: "0s",
          abort_timeout: "1d 1h 1m 1s",
          enable_lazy_state: true,
          state_preload_policy: { Partial: [] },
          public: false,
          input_description: "*/*",
          output_description: "application/json",
          retry_policy: { initial_interval: "250ms", max_attempts: 5, on_max_attempts: "Kill" },
          info: [
            {
              code: "RT0021",
              message:
                "The configured inactivity_timeout 1s 500ms will not be applied because the " +
                "handler is exposed in Request/Response mode.",
            },
          ],
        },
        {
          name: "none",
          public: true,
          input_description: "none",
          output_description: "none",
          retry_policy: { max_attempts: null },
        },
        {
          name: "opt",
          public: true,
          input_description: "application/json",
          output_description: "optional text/plain",
          retry_policy: { max_attempts: null },
        },
      ],
      documentation: "Doc of greeter",
      metadata: { a: "b" },
      deployment_id: reply.json.id,
      revision: 1,
      public: true,
      idempotency_retention: "1d",
      journal_retention: "1d",
      inactivity_timeout: "0s",
      abort_timeout: "10m",
      enable_lazy_state: false,
      state_preload_policy: "All",
      retry_policy: {
        initial_interval: "500ms",
        exponentiation_factor: 2,
        max_attempts: 70,
        max_interval: "1m",
        on_max_attempts: "Pause",
      },
    });
    expect(reply.json.services[1]).toMatchObject({ workflow_completion_retention: "2h" });
    expect(admin.discoveries).toEqual([
      {
        uri: URI,
        headers: {
          accept: [1, 2, 3, 4, 5]
            .map((version) => `application/vnd.restate.endpointmanifest.v${version}+json`)
            .join(", "),
          "x-foo": "bar",
        },
      },
    ]);
  });

  test("a known deployment is answered without contact; force asks again", async () => {
    const id = await register();
    const again = await admin.call("POST", "/deployments", { uri: URI });
    expect([again.status, again.json.id, admin.discoveries.length]).toEqual([200, id, 1]);
    const forced = await admin.call("POST", "/deployments", { uri: URI, force: true });
    expect([forced.status, forced.json.id]).toEqual([200, id]);
    expect(forced.json.services[0].revision).toBe(2);
  });

  test("version 2 of the API forces by default and reports conflicts", async () => {
    const id = await register();
    const forced = await admin.call("POST", "/v2/deployments", { uri: URI });
    expect([forced.status, forced.json.id]).toEqual([201, id]);
    const refused = await admin.call("POST", "/v2/deployments", { uri: URI, force: false });
    expect(refused.status).toBe(409);
    expect(refused.json.message).toBe(`Conflict: deployment ${id} already exists`);
  });

  test("a dry run stores nothing", async () => {
    expect((await admin.call("POST", "/deployments", { uri: URI, dry_run: true })).status).toBe(
      201,
    );
    expect((await admin.call("GET", "/deployments")).json).toEqual({ deployments: [] });
  });

  test.each([
    [{ uri: "/foo" }, 400, "The request field 'uri' is invalid. Reason: The provided uri /foo is"],
    [
      { arn: "bad" },
      400,
      "The request field 'arn' is invalid. Reason: A qualified ARN must have 8",
    ],
    [
      { arn: "arn:aws:lambda:us-east-1:123456789012:function:foo" },
      400,
      "The request field 'arn' is invalid. Reason: A qualified ARN needs a version or alias",
    ],
    [
      { arn: "arn:aws:lambda:host.example/:123456789012:function:foo:1" },
      400,
      "is not the ARN of a Lambda function, which looks like arn:aws:lambda:eu-west-1:",
    ],
    [
      { arn: "arn:aws:lambda:us-east-1:123456789012:function:foo:1", assume_role_arn: "invoker" },
      400,
      "The request field 'assume_role_arn' is invalid. Reason: It is not the ARN of a role",
    ],
  ])("refuses %j with a JSON error", async (body, status, message) => {
    const reply = await admin.call("POST", "/deployments", body);
    expect(reply.status).toBe(status);
    expect(reply.json).toEqual({
      message: expect.stringContaining(message) as unknown,
      restate_code: null,
    });
  });

  test.each<[unknown, string]>([
    [{ uri: 5 }, "uri: invalid type: integer `5`, expected a string"],
    [{}, "missing field `uri`: the address of the deployment"],
    [{ url: URI }, "missing field `uri`: the address of the deployment"],
    [[], "invalid type: sequence, expected a map"],
    [
      { uri: URI, additional_headers: { "bad header": "x" } },
      'additional_headers: "bad header" is no valid name of a header',
    ],
    [
      { uri: URI, additional_headers: { "x-a": "b\nc" } },
      "additional_headers: the value of header 'x-a' contains a line break or another control " +
        "character",
    ],
  ])("refuses the shape of %j in plain text", async (body, problem) => {
    const reply = await admin.call("POST", "/deployments", body);
    expect(reply.status).toBe(422);
    expect(reply.headers.get("content-type")).toBe("text/plain; charset=utf-8");
    expect(reply.text).toBe(`Failed to deserialize the JSON body into the target type: ${problem}`);
  });

  test.each([
    [manifestOf([{ ...GREETER, name: "restateX" }]), 400, "META0005", "[META0005] cannot insert"],
    [manifestOf([{ ...GREETER, name: "Obj" }]), 409, "META0006", "[META0006] detected a new"],
    [manifestOf([], { minProtocolVersion: 8, maxProtocolVersion: 9 }), 500, "META0012", "[8, 9]"],
    [manifestOf([], { protocolMode: undefined }), 500, "META0013", "[META0013] "],
    [manifestOf([], { bogus: 1 }), 500, null, "cannot be decoded"],
    [
      manifestOf([{ name: "T", ty: "SERVICE", handlers: [{ name: "h", ty: "EXCLUSIVE" }] }]),
      400,
      null,
      "invalid combination of service type and handler type '(Service, Some(Exclusive))'",
    ],
    [undefined, 500, "META0003", "got status code '404'. Make sure the provided URI has"],
  ])("refuses manifest %#", async (manifest, status, code, message) => {
    admin.manifests["/b"] = manifestOf([{ name: "Obj", ty: "VIRTUAL_OBJECT", handlers: [] }]);
    await register({ uri: "http://127.0.0.1:9080/b" });
    admin.manifests["/c"] = manifest;
    const reply = await admin.call("POST", "/deployments", { uri: "http://127.0.0.1:9080/c" });
    expect([reply.status, reply.json.restate_code]).toEqual([status, code]);
    expect(reply.json.message).toContain(message);
  });

  test("a deployment without HTTP/2 is told from one that cannot be reached", async () => {
    discoverError = Object.assign(new Error("bad preface"), { code: "PROTOCOL_ERROR" });
    const http1 = await admin.call("POST", "/deployments", { uri: URI });
    expect([http1.status, http1.json.restate_code]).toEqual([500, "META0014"]);
    expect(admin.discoveries).toHaveLength(1);
    const cause = Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
    discoverError = Object.assign(new Error("refused", { cause }), { code: "CONNECT_FAILED" });
    const gone = await admin.call("POST", "/deployments", { uri: URI });
    expect(gone.json.restate_code).toBe("META0003");
    const said = `[META0003] error when calling '${URI}': refused. Make sure that the deployment`;
    expect(gone.json.message.slice(0, said.length)).toBe(said);
    expect(gone.json.message).toContain("host.docker.internal");
  });

  test.each<[string, object, Record<string, string>, number, number]>([
    ["that refuses connections", { code: "CONNECT_FAILED" }, {}, 9_000, 11_000],
    ["whose gateway says 503", { status: 503 }, {}, 59_000, 61_000],
    ["that fails", { status: 500 }, {}, 1_000, 2_000],
    ["that refuses us", { status: 401 }, {}, 0, 1],
    // It would leave without having heard why.
    [
      "for the command line",
      { status: 503 },
      { "user-agent": "restate-cli/1.7.12" },
      9_000,
      11_000,
    ],
  ])("a deployment %s is given time", async (_name, failure, headers, minMs, maxMs) => {
    if ("status" in failure) admin.manifests["/a"] = failure;
    else discoverError = Object.assign(new Error("refused"), failure);
    const startMs = admin.clock.timeMs;

    const reply = await fetch(`http://127.0.0.1:${admin.port}/deployments`, {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: JSON.stringify({ uri: URI }),
    });

    expect(reply.status).toBe(500);
    expect(admin.clock.timeMs - startMs).toBeGreaterThanOrEqual(minMs);
    expect(admin.clock.timeMs - startMs).toBeLessThan(maxMs);
    const { message } = (await reply.json()) as { message: string };
    expect(message.includes("register it again")).toBe(minMs > 2_000);
  });

  test("a deployment that answers after some refusals is registered", async () => {
    failuresLeft = 5;
    const cause = Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
    discoverError = Object.assign(new Error("refused", { cause }), { code: "CONNECT_FAILED" });

    expect((await admin.call("POST", "/deployments", { uri: URI })).status).toBe(201);
    expect(admin.discoveries).toHaveLength(6);
  });
});

describe("reading", () => {
  test("the list names services, one deployment prints them", async () => {
    const id = await register({ metadata: { m: "1" }, additional_headers: { "X-A": "1" } });
    expect((await admin.call("GET", "/deployments")).json).toEqual({
      deployments: [
        {
          type: "http",
          id,
          uri: URI,
          protocol_type: "RequestResponse",
          http_version: "HTTP/2.0",
          additional_headers: { "x-a": "1" },
          metadata: { m: "1" },
          created_at: "2026-11-22T17:59:19.467000000Z",
          min_protocol_version: 5,
          max_protocol_version: 6,
          sdk_version: "mock/1.0",
          services: [
            { name: "Greeter", revision: 1 },
            { name: "Flow", revision: 1 },
          ],
        },
      ],
    });
    const one = await admin.call("GET", `/deployments/${id}`);
    expect(one.json.services[0].handlers).toHaveLength(4);
  });

  test.each([
    ["GET", UNKNOWN_ID, 404, `The requested deployment '${UNKNOWN_ID}' does not exist`],
    [
      "DELETE",
      `${UNKNOWN_ID}?force=true`,
      404,
      `not found in the schema registry: deployment with id '${UNKNOWN_ID}'`,
    ],
    ["PATCH", UNKNOWN_ID, 404, `The requested deployment '${UNKNOWN_ID}' does not exist`],
    ["PUT", UNKNOWN_ID, 405, "PUT deployment is deprecated, use PATCH instead"],
  ])("%s %s", async (method, path, status, message) => {
    const body = method === "PATCH" || method === "PUT" ? {} : undefined;
    const reply = await admin.call(method, `/deployments/${path}`, body);
    expect(reply.status).toBe(status);
    expect(reply.headers.has("allow")).toBe(status === 405);
    expect(reply.json).toEqual({ message, restate_code: null });
  });

  test.each([
    ["garbage", "bad format"],
    ["inv_1gdJBtdVEcM942bjcDmb1c1khoaJe11Hbz", "id doesn't match the expected type"],
  ])("an id that is none is refused in plain text: %s", async (id, reason) => {
    const reply = await admin.call("GET", `/deployments/${id}`);
    expect(reply.status).toBe(400);
    expect(reply.text).toBe(
      `Invalid URL: Cannot parse \`deployment\` with value \`${id}\`: ${reason}`,
    );
  });
});

describe("changing", () => {
  test("an empty update answers without contact", async () => {
    const id = await register();
    for (const body of [{}, { overwrite: true }]) {
      expect((await admin.call("PATCH", `/deployments/${id}`, body)).status).toBe(200);
    }
    expect((await admin.call("PUT", `/v2/deployments/${id}`, {})).status).toBe(200);
    expect(admin.discoveries).toHaveLength(1);
  });

  test("an update discovers the new address and keeps the services", async () => {
    const id = await register();
    admin.manifests["/moved"] = manifestOf([]);
    const reply = await admin.call("PATCH", `/deployments/${id}`, {
      uri: "http://127.0.0.1:9080/moved",
      additional_headers: { "x-a": "1" },
      use_http_11: true,
    });
    expect(reply.json).toMatchObject({
      uri: "http://127.0.0.1:9080/moved",
      additional_headers: { "x-a": "1" },
      http_version: "HTTP/1.1",
      services: [{ name: "Greeter" }, { name: "Flow" }],
    });
    admin.manifests["/moved"] = manifestOf([], { maxProtocolVersion: 5 });
    const refused = await admin.call("PATCH", `/deployments/${id}`, { use_http_11: false });
    expect([refused.status, refused.json.restate_code]).toEqual([400, "META0016"]);
  });

  test("deletion needs force", async () => {
    const id = await register();
    for (const query of ["", "?force=false"]) {
      const reply = await admin.call("DELETE", `/deployments/${id}${query}`);
      expect([reply.status, reply.json.restate_code]).toEqual([501, null]);
      expect(reply.json.message).toContain("Repeat it with force=true");
    }
    const malformed = await admin.call("DELETE", `/deployments/${id}?force=maybe`);
    expect([malformed.status, malformed.text]).toEqual([
      400,
      "Failed to deserialize query string: force: provided string was not `true` or `false`",
    ]);
    expect((await admin.call("DELETE", `/deployments/${id}?force=true`)).status).toBe(202);
    expect((await admin.call("GET", "/services/Greeter")).status).toBe(404);
  });

  test("a bulk deletion tells what was removed and what was not", async () => {
    const id = await register();
    const unknown = "dp_10y5zISMr3eIau7MyWLc9xf";
    const ids = { deployment_ids: [id, unknown, id] };
    const remove = (body: object) => admin.call("POST", "/deployments/bulk-delete", body);

    expect((await remove(ids)).status).toBe(501);
    expect((await remove({ ...ids, force: true })).json).toEqual({
      succeeded: [id],
      failed: [
        {
          deployment_id: unknown,
          reason: "not_found",
          error: `The requested deployment '${unknown}' does not exist`,
        },
      ],
    });
    expect((await admin.call("GET", `/deployments/${id}`)).status).toBe(404);
    expect((await remove({ deployment_ids: [] })).json).toEqual({ succeeded: [], failed: [] });
    const many = Array.from({ length: 1001 }, () => id);
    expect((await remove({ deployment_ids: many, force: true })).status).toBe(400);
    const nonsense = await remove({ deployment_ids: ["nonsense"], force: true });
    expect([nonsense.status, nonsense.json.message]).toEqual([
      400,
      "Invalid request body: Failed to deserialize the JSON body into the target type: " +
        "deployment_ids[0]: bad format",
    ]);
  });
});

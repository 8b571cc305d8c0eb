// The official MCP client uses the library's tools on a node, with the tokens of end users.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, StreamableHTTPClientTransport } from "@modelcontextprotocol/client";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { z } from "zod";
import { eventually } from "#fixtures/eventually";
import { type MockProvider, startMockProvider } from "#fixtures/mock-provider";
import { NodeProcess } from "#fixtures/node-process";
import { exchange, PATIENTLY } from "#fixtures/webhooks";
import * as stet from "#libraries/handlers/index";
import { mails, refunds, support } from "../testing/library-manual.ts";

const address = z.object({ city: z.string() }).meta({ id: "Address" });
const parcel = z.object({ to: address }).meta({ id: "Parcel" });
const booking = z.object({ day: z.coerce.date() });
const yearOf = async (_: stet.Context, { day }: { day: Date }) => day.getUTCFullYear();
const SECRET = "the value of a step";
const LINK = "https://stet.example.com/stet.links/stet_signed.abc.def";
const attempts = new Map<string, number>();

/** Throws an error that quotes a step and a link, in the first attempts of a call. */
async function stumble(context: stet.Context, { failures = 1e9, lastsMs = 0 }) {
  const { id } = context.request();
  const value = await context.run("read", () => SECRET);
  await context.run("write", async () => {
    attempts.set(id, (attempts.get(id) ?? 0) + 1);
    if ((attempts.get(id) ?? 0) > failures) return;
    await sleep(lastsMs);
    throw new Error(`${value} was not sent to ${LINK}`);
  });
  await context.run("go on", () => sleep(2_500));
}

const stumbling = (tool: string, retryPolicy: restate.RetryPolicy) => {
  const input = z.object({ failures: z.int().optional(), lastsMs: z.int().optional() });
  return stet.handler({ tool, input, options: { retryPolicy } }, (context: stet.Context, given) =>
    stumble(context, given as object),
  );
};

const jobs = stet.service({
  name: "Jobs",
  handlers: {
    ship: stet.handler({ tool: "ship", input: parcel }, async (_, { to }) => to.city),
    book: stet.handler({ input: booking }, yearOf),
    reserve: stet.handler({ tool: "reserve", input: booking }, yearOf),
    tag: stet.handler({ input: z.string().transform(Number).or(z.date()) }, async (_, tag) => tag),
    id: stet.handler({ tool: { name: "id", once: true } }, async (context) => context.request().id),
    strict: stet.handler(
      { tool: { name: "strict", once: true }, input: z.strictObject({ city: z.string() }) },
      async (_, { city }) => city,
    ),
    declines: stet.handler(
      { tool: { name: "declines", once: true }, input: address },
      async (context) => {
        throw new restate.TerminalError(context.request().id);
      },
    ),
    waits: stumbling("waits", { initialInterval: 60_000 }),
    hurries: stumbling("hurries", {
      initialInterval: 1,
      exponentiationFactor: 1,
      maxAttempts: 500,
    }),
    pauses: stumbling("pauses", { maxAttempts: 1, onMaxAttempts: "pause" }),
    ends: stet.handler({ tool: "ends" }, async () => {
      throw new restate.TerminalError(new Error(`Cannot mail ${LINK}`).stack ?? "");
    }),
  },
});

const services = [support, jobs];
const deployment = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
let node: NodeProcess;
let providers: MockProvider[];
let backend: string;
const as = (token: string) => ({ authorization: `Bearer ${token}` });

beforeAll(async () => {
  providers = [await startMockProvider(), await startMockProvider()];
  const admins = providers[0] as MockProvider;
  const sections = providers.flatMap(({ issuer }, at) =>
    Object.entries({
      ISSUER: issuer,
      AUDIENCES: "stet",
      MCP_AUDIENCES: "tools",
      ROLES: '{ admins = "admin", backends = "caller", users = "end-user" }',
    }).map(([key, value]) => [`STET_IDENTITY_PROVIDERS__P${at}__${key}`, value]),
  );
  const own = { DEFAULT_NUM_PARTITIONS: "2", INGRESS__REQUIRE_TOKEN: "true" };
  const settings = { ...own, ...Object.fromEntries(sections) };
  node = await NodeProcess.start({ startsUnready: true, settings });
  await once(deployment.listen(0, "127.0.0.1"), "listening");
  await node.whenListening();
  const root = as(await admins.sign({ sub: "root", aud: "stet", groups: ["admins"] }));
  const admin = (path: string, body: object) => exchange("POST", node.admin + path, body, root);
  const share = async () => (await admin("/stet/streams/tokens", { prefix: "" })).status;
  await eventually(async () => expect(await share()).toBe(201));
  const { port } = deployment.address() as AddressInfo;
  await admin("/deployments", { uri: `http://127.0.0.1:${port}` });
  await admin("/stet/access/tokens", { name: "root", roles: ["admin"] });
  backend = (await admin("/stet/access/tokens", { name: "backend", roles: ["caller"] })).json.token;
});

afterAll(async () => {
  await node?.dispose();
  deployment.close();
  await Promise.all(providers.map((provider) => provider.close()));
});

async function connect(token: string, query = "?first=1s&wait=1s") {
  const client = new Client({ name: "test", version: "1" });
  const url = new URL(`${node.ingress}/stet.mcp/@acme${query}`);
  await client.connect(
    new StreamableHTTPClientTransport(url, { requestInit: { headers: as(token) } }),
  );
  const use = async (name: string, given: Record<string, unknown> = {}) => {
    const result = await client.callTool({ name, arguments: given });
    const { status, failing, handle } = (result.structuredContent ?? {}) as Record<string, string>;
    const { text } = result.content[0] as { text: string };
    return {
      text,
      status,
      failing,
      handle,
      isError: result.isError,
      whole: JSON.stringify(result),
    };
  };
  return { use, list: async () => (await client.listTools()).tools };
}

/** Connects as a user for whom the backend has just signed a token. */
async function logIn(user: string, query?: string) {
  const url = `${node.ingress}/stet.tokens`;
  const { json } = await exchange("POST", url, { scope: "acme", user }, as(backend));
  expect(json).toEqual({ token: expect.any(String), expires_at: expect.any(String) });
  return await connect(json.token, query);
}

const PATIENT = "?first=50s&wait=50s";

describe.concurrent("a client", () => {
  test("gets the manual's refund once, and only its user can wait for it", async () => {
    const [ada, bob] = [await logIn("ada"), await logIn("bob")];
    const [first, ofBob] = await Promise.all([
      ada.use("refund_order", { order: "A-7", cents: 500 }),
      bob.use("refund_order", { order: "B-1", cents: 100 }),
    ]);
    const { handle } = first;
    expect([first.status, ofBob.status]).toEqual(["running", "running"]);
    const later = await logIn("ada", PATIENT);
    const repeat = later.use("refund_order", { cents: "500", order: "A-7", toolCallId: "2" });
    const asked = () => mails.filter(({ title }) => title.includes("A-7"));
    await expect.poll(() => asked().length, PATIENTLY).toBe(1);

    await exchange("POST", asked()[0]?.links["Approve"] ?? "", undefined);

    expect((await repeat).text).toBe("Refunded 500 cents.");
    expect((await later.use("wait_for_result", { handle })).text).toBe("Refunded 500 cents.");
    expect([refunds, asked().length]).toEqual([["A-7: 500"], 1]);
    const unknown = await bob.use("wait_for_result", { handle: "inv_1.a.b" });
    expect(await bob.use("wait_for_result", { handle })).toEqual(unknown);
    expect(await ada.use("wait_for_result", { handle: ofBob.handle })).toEqual(unknown);
    expect((await bob.use("refund_order", { order: "A-7", cents: 500 })).status).toBe("running");
  });

  test("can correct a member that the schema refuses, and gets another failure again", async () => {
    const { use } = await logIn("ada", PATIENT);
    const [plain, extended] = [{ city: "Oslo" }, { city: "Oslo", toolCallId: "1" }];

    expect(await use("strict", extended)).toMatchObject({ isError: true });
    expect((await use("strict", plain)).text).toBe("Oslo");
    const { text } = await use("declines", extended);
    expect(text).toContain("inv_");
    expect((await use("declines", plain)).text).toContain(text);
  });

  test.for(["users", "backends"])(
    "of %s is not its namesake at another provider",
    async (group) => {
      const claims = { sub: "ada", aud: "tools", groups: [group] };
      const [one, other] = await Promise.all(
        providers.map(async (provider) => connect(await provider.sign(claims), PATIENT)),
      );

      const ids = [await one?.use("id"), await one?.use("id"), await other?.use("id")];

      const [first, repeat, ofOther] = ids.map((answer) => answer?.text);
      expect([first?.slice(0, 4), repeat, ofOther?.slice(0, 4)]).toEqual(["inv_", first, "inv_"]);
      expect(ofOther).not.toBe(first);
    },
  );

  test("cannot use the handle of its namesake at another provider", async () => {
    const claims = { sub: "ada", aud: "tools", groups: ["users"] };
    const [one, other] = await Promise.all(
      providers.map(async (provider) => connect(await provider.sign(claims))),
    );

    const { handle } = (await one?.use("pauses")) ?? {};

    expect((await other?.use("wait_for_result", { handle }))?.text).toContain("No call has this");
  });

  test("sends a schema with names as the object itself, or in its earlier form", async () => {
    const { use, list } = await logIn("ada", PATIENT);
    const to = { city: "Oslo" };

    const { inputSchema } = (await list()).find(({ name }) => name === "ship") ?? {};

    const city = { type: "string" };
    expect(inputSchema).toMatchObject({ properties: { to: { properties: { city } } } });
    expect(JSON.stringify(inputSchema)).not.toMatch(/\$ref|\$defs/);
    const forms = [{ to }, { input: { to } }, { input: JSON.stringify({ to }) }];
    for (const given of forms) expect((await use("ship", given)).text).toBe("Oslo");
  });

  test("sends a date as a text, to a tool and to a handler that is none", async () => {
    const { use, list } = await logIn("ada", PATIENT);
    const call = async (handler: string, input: unknown) => {
      const url = `${node.ingress}/restate/scope/acme/call/Jobs/${handler}`;
      return (await exchange("POST", url, input, as(backend))).json;
    };
    const given = { day: "2027-03-01" };

    const { inputSchema } = (await list()).find(({ name }) => name === "reserve") ?? {};

    const anyOf = ["date", "date-time"].map((format) => ({ type: "string", format }));
    expect(inputSchema?.properties).toEqual({ day: { type: "string", anyOf } });
    expect([(await use("reserve", given)).text, await call("book", given)]).toEqual(["2027", 2027]);
    expect(await call("tag", "7")).toBe(7);
    for (const day of [null, 20270101, "soon", undefined]) {
      const refusal = { isError: true, text: expect.stringContaining("such as 2027-01-31") };
      expect(await use("reserve", { day })).toMatchObject(refusal);
    }
  });

  test.for([
    ["waits", {}, { status: "running", failing: true }, "is failing"],
    ["hurries", { lastsMs: 200 }, { status: "running", failing: true }, "is failing"],
    ["pauses", {}, { status: "paused" }, "has failed too often"],
  ] as const)("is told that the tool %s fails, and not why", async ([name, given, state, text]) => {
    // A backend's token shows that the route itself keeps the error back.
    const { use } = await connect(backend, "?first=2s&wait=1s");

    const first = await use(name, given);
    const second = await use("wait_for_result", { handle: first.handle });

    expect(second).toMatchObject({ ...state, text: expect.stringContaining(text) });
    expect(second.whole).not.toContain("still running");
    expect(first.whole + second.whole).not.toMatch(new RegExp(`${SECRET}|stet_signed|\\.ts`));
  });

  test("is not told so once the call has got past its failures", async () => {
    const { use } = await logIn("ada", "?first=2s");

    const answer = await use("hurries", { failures: 3 });

    expect([answer.status, answer.failing]).toEqual(["running", undefined]);
  });

  test("gets a terminal error without its link and its stack trace", async () => {
    const answer = await (await logIn("ada", PATIENT)).use("ends");

    const text = `The call failed with code 500: Error: Cannot mail ${LINK.replace("abc.def", "***")}`;
    expect(answer).toMatchObject({ isError: true, text });
  });
});

import { expect, test, vi } from "vitest";
import { ingressFor } from "../guards/support.ts";
import { NOW_MS } from "../support.ts";

const HOUR_MS = 3_600_000;

async function ask(body: object | string, backend = {}, environment = {}, method = "POST") {
  const sign = vi.fn((_grant: object) => "signed");
  const userTokens = { keys: { sign }, isAllowed: () => true };
  const { ingress, refusals } = ingressFor(backend, {
    userTokens,
    requestBytesMax: 100_000,
    ...environment,
  });
  const text = typeof body === "string" ? body : JSON.stringify(body);
  const answer = await ingress.send(method, "/stet.tokens", { body: text });
  return { answer, status: answer.status, grant: sign.mock.lastCall?.[0], refusals };
}

test("a user's token has that user's keys, and its backend's limits and fingerprint", async () => {
  const backend = { fingerprint: "f1", limits: { services: ["Chat"] } };

  const { answer, grant } = await ask({ scope: "acme", user: "ada", rate: "6/m" }, backend);

  expect(grant).toEqual({
    kind: "end-user",
    limits: { scopes: ["acme"], services: ["Chat"], keys: ["users/ada", "users/ada/*", ""] },
    user: "ada",
    rate: "6/m",
    signer: "f1",
    expiresAtMs: NOW_MS + HOUR_MS,
  });
  expect([answer.status, answer.headers.get("cache-control"), JSON.parse(answer.text)]).toEqual([
    201,
    "no-store",
    { token: "signed", expires_at: "2026-11-22T17:24:52.917Z" },
  ]);
});

test.each([
  ["", { scopes: [""] }],
  ["null", { scopes: [""] }],
  ['{"user":"a","keys":["k"],"services":["S"]}', { scopes: [""], keys: ["k"], services: ["S"] }],
])("the request %j gives the limits %j", async (body, limits) => {
  expect((await ask(body)).grant).toEqual(expect.objectContaining({ limits }));
});

test.each([
  ["1h", 1, 1],
  ["1h", HOUR_MS - 1, HOUR_MS - 1],
  ["1h", HOUR_MS + 1, HOUR_MS],
  ["24h", 48 * HOUR_MS, 24 * HOUR_MS],
])(
  "a token for %s never outlives its backend's, which has %i ms left",
  async (time, leftMs, ms) => {
    const { grant } = await ask({ expires_in: time }, { expiresAtMs: NOW_MS + leftMs });

    expect(grant).toMatchObject({ expiresAtMs: NOW_MS + ms });
  },
);

test("a backend whose token ends at this moment gets none", async () => {
  const { answer, grant } = await ask({}, { expiresAtMs: NOW_MS });

  expect([answer.message, grant]).toEqual([
    expect.stringContaining("anything that it signs"),
    undefined,
  ]);
});

test("a request beyond the backend's limits is refused and reported", async () => {
  const { answer, refusals } = await ask({ scope: "beta" }, { limits: { scopes: ["acme"] } });

  expect([answer.status, refusals]).toEqual([403, ["ROLE_INSUFFICIENT"]]);
  expect(answer.message).toContain("scope acme");
});

test.each<[string, unknown[], unknown[]]>([
  ["scope", ["a".repeat(36)], [null, 7, "", "a/b", "a".repeat(37)]],
  ["user", ["é".repeat(100)], [null, 7, "", "\ud800", `${"é".repeat(100)}a`]],
  ["user", ["...", "__dsa"], [".", "..", "__ds", "a*", "a/b", "a\n"]],
  ["rate", ["1/s"], [null, 7, ["1/s"], "often"]],
  ["expires_in", ["1ms"], [null, 7, "0s", "86400001ms"]],
  ["keys", [["a"]], [null, "a", [], ["a", 7]]],
])("%s takes only its documented values (%#)", async (name, good, bad) => {
  for (const value of good) expect((await ask({ [name]: value })).status).toBe(201);
  for (const value of bad) {
    const { status, answer } = await ask({ [name]: value });
    expect([status, answer.message]).toEqual([400, expect.stringContaining(`"${name}"`)]);
  }
});

test.each([
  ["an unknown member", '{"role":"admin"}', 400],
  ["8 KiB", "{}".padEnd(8_192), 201],
  ["more than 8 KiB", "{}".padEnd(8_193), 413],
])("a request with %s", async (_, body, status) => {
  expect((await ask(body)).status).toBe(status);
});

test("a grant has at most 2,000 bytes", async () => {
  const { length } = JSON.stringify((await ask({ keys: [""] })).grant);
  const statusAt = async (size: number) =>
    (await ask({ keys: ["k".repeat(size - length)] })).status;

  expect([await statusAt(2_000), await statusAt(2_001)]).toEqual([201, 400]);
});

test.each([
  ["not found", { userTokens: undefined }],
  ["this port is open", { authorizer: undefined }],
  ["finish-upgrade", { userTokens: { isAllowed: (): boolean => false } }],
  [
    "signing keys",
    { userTokens: { isAllowed: (): boolean => true, keys: { sign: () => undefined } } },
  ],
])("a node that cannot sign says %j", async (text, environment) => {
  expect((await ask({}, {}, environment)).answer.message).toContain(text);
});

test("only a POST gets a token", async () => {
  expect((await ask({}, {}, {}, "PUT")).status).toBe(405);
});

test.each([
  [{ scope: "acme" }, { limits: "scope acme", expires_in: "3600s" }],
  [
    { user: "ada", keys: ["k"] },
    { user: "ada", limits: 'scope "", key k', expires_in: "3600s" },
  ],
])("the audit log says what the request %j has asked for", async (body, details) => {
  const entries: { details: object }[] = [];
  async function record(
    _: object,
    act: () => unknown,
    entryOf: (of: object) => { details: object },
  ) {
    const value = await act();
    entries.push(entryOf({ value }));
    return value;
  }

  await ask(body, {}, { audit: { record } });

  expect(entries.map((entry) => entry.details)).toStrictEqual([details]);
});

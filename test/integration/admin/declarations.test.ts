// What routes declare holds for all of them: the size of their body, and their dry run.
import { request as requestHttp } from "node:http";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ALL_ROUTES } from "#api/admin/index";
import { type AdminHarness, startAdmin } from "./admin-harness.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
/** A bound for hangs, not for speed. */
const PATIENT = { timeout: 60_000 };
const JSON_TYPE = { "content-type": "application/json" };
/** The routes that have a dry run. */
const DRY_RUNS = new Map([
  ["create_deployment", "body dry_run"],
  ["update_deployment", "body dry_run"],
  ["update_deployment_deprecated", "body dry_run"],
  ["start_operation", "body dry_run"],
  ["modify_service", "body dry_run"],
  ["move_back_invocations", "body dry_run"],
  ["forget_revocations", "body dry_run"],
  ["promote_release", "query dry_run"],
  ["roll_back_release", "query dry_run"],
  ["put_contract", "query dry_run"],
  ["put_rule_set", "query dry_run"],
  ["put_rules", "query dry_run"],
  ["open_limit", "query dry_run"],
  ["give_budget_back", "query dry_run"],
  ["put_schedule_set", "query dry_run"],
  ["config.set", "body isDryRun"],
  ["metadata.put", "body isDryRun"],
  ["contracts.set", "body isDryRun"],
]);

let admin: AdminHarness;
const statements: string[] = [];

beforeAll(async () => {
  admin = await startAdmin({
    introspection: {
      async query(sql) {
        statements.push(sql);
        const whole = Buffer.from('{"rows":[]}');
        return { contentType: "application/json", whole, chunks: (async function* () {})() };
      },
      ask: () => Promise.reject(new Error("There is no index")),
      glance: async () => undefined,
      prepare: () => undefined,
    },
  });
});

afterAll(() => admin.close());

interface Sent {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string | number>>;
  readonly body?: string | Uint8Array | undefined;
  /** The request stays open behind its body. */
  readonly isOpen?: boolean;
}

function send(path: string, { method = "POST", headers = {}, body, isOpen }: Sent) {
  const length = isOpen ? {} : { "content-length": Buffer.byteLength(body ?? "") };
  const request = requestHttp({
    host: "127.0.0.1",
    port: admin.port,
    path,
    method,
    headers: { ...JSON_TYPE, ...length, ...headers },
  });
  const answer = new Promise<string>((resolve, reject) => {
    request.on("error", reject).on("response", async (response) => {
      resolve(`${response.statusCode} ${Buffer.concat(await response.toArray())}`);
      if (isOpen) request.destroy();
    });
  });
  if (isOpen) request.write(body ?? "");
  else request.end(body);
  return Object.assign(answer, { leave: () => request.destroy() });
}

const pathOf = ({ path }: { readonly path: string }) => path.replace(/\{\w+\}/g, "x");

describe("a dry run", () => {
  test.each(["dry_run", "isDryRun", "dryRun", "DRY-RUN"])(
    "as %s is refused wherever the route would not notice it",
    async (word) => {
      const accepted: string[] = [];
      for (const route of ALL_ROUTES) {
        const { method, operation, takes } = route;
        const hasJson = method !== "GET" && takes === "json";
        const answers = {
          query: await send(`${pathOf(route)}?${word}=true`, { method }),
          body: hasJson && (await send(pathOf(route), { method, body: `{"${word}":true}` })),
        };
        for (const [place, answer] of Object.entries(answers)) {
          if (answer === false || /^400 .*Nothing was done/.test(answer)) continue;
          accepted.push(`${operation.name} ${place} ${word}`);
        }
      }

      const own = [...DRY_RUNS].filter(([, way]) => way.endsWith(` ${word}`));
      expect(accepted.toSorted()).toEqual(own.map((pair) => pair.join(" ")).toSorted());
    },
  );

  const KILL = "/invocations/inv_1gdJBtdVEcM942bjcDmb1c1khoaJe11Hbz/kill";
  test.each([
    ["a header", KILL, { method: "PATCH", headers: { "x-dry-run": "1" } }],
    ["a form", KILL, { method: "PATCH", body: "dry_run=true" }],
    ["damaged JSON", KILL, { method: "PATCH", body: '{"dry_run":true,}' }],
    ["a bare word", `${KILL}?dryrun`, { method: "PATCH" }],
    ["the first of two", `${KILL}?dry_run=true&dry_run=false`, { method: "PATCH" }],
    ["an item", "/limits/rules", { method: "PUT", body: '[{"pattern":"a","dry_run":true}]' }],
  ])("as %s is refused", async (_name, path, sent) => {
    admin.partitions.requests.length = 0;

    expect(await send(path, sent)).toMatch(/^400 .*has no dry run/);
    expect([admin.partitions.requests, admin.rules.view().rules]).toEqual([[], []]);
  });

  test("that is no boolean is refused by a service that has one", async () => {
    const body = '{"nodeCopies":2,"isDryRun":"true"}';

    expect(await send("/stet/cluster/config.set", { body })).toMatch(/^422 .*expected a boolean/);
  });

  test("that is false, or a part of users' data, asks for nothing", async () => {
    const body = '{"query":"SELECT 1","dry_run":false,"isDryRun":null,"more":{"dry_run":true}}';

    expect(await send("/query?dry_run=false", { body })).toMatch(/^200/);
  });
});

describe("a body", () => {
  test("beyond the size of its route is refused before it is sent", async () => {
    const refusals = new Map<string, string | undefined>();
    for (const route of ALL_ROUTES.filter(({ method }) => method !== "GET")) {
      const headers = { "content-length": 32 * MIB + 1 };
      const answer = await send(pathOf(route), { method: route.method, headers, isOpen: true });
      refusals.set(route.operation.name, /^413 .* at most (\d+) bytes/.exec(answer)?.[1]);
    }

    expect(new Set(refusals.values())).toEqual(new Set([`${64 * KIB}`, `${32 * MIB}`]));
    // Nobody but readers of SQL and serdes may send more without the right to change something.
    const large = ALL_ROUTES.map(({ operation }) => operation).filter(
      ({ name, access }) => access !== "change" && refusals.get(name) === `${32 * MIB}`,
    );
    expect(large.map(({ name }) => name)).toEqual([
      "decode_with_serde",
      "encode_with_serde",
      "query",
    ]);
  });

  test("for signing in has 64 KiB, also if it does not say its length", async () => {
    const path = "/stet/access/session";
    const body = '{"token":"x"}'.padEnd(64 * KIB);

    expect(await send(path, { body })).toMatch(/^401/);
    expect(await send(path, { body: `${body} ` })).toMatch(/^413/);
    expect(await send(path, { body: `${body} `, isOpen: true })).toMatch(/^413/);
  });

  test.each([
    ["many values", `{"query":"","a":[${"[],".repeat(10_000)}1]}`, /^413 .*10000 values/],
    ["much besides strings", `{"query":""${" ".repeat(MIB)}}`, /^413 .*outside of its strings/],
    ["many levels", "[".repeat(200), /^400 .*nested deeper than 128/],
    ["many levels behind a long string", `["${"a".repeat(MIB)}",${"[".repeat(200)}`, /^400 .*128/],
    ["a string without an end", `{"query":"${"a".repeat(MIB)}`, /^400 .*EOF/],
    ["damaged text", Buffer.from(`{"query":"${"a".repeat(MIB)}é"}`, "latin1"), /^400 .*UTF-8/],
  ])("of a reader with %s is refused", async (_name, body, refusal) => {
    expect(await send("/query", { body })).toMatch(refusal);
  });

  test("that is compressed is not unpacked", async () => {
    const body = gzipSync(`{"token":"${"a".repeat(MIB)}"}`);
    const headers = { "content-encoding": "gzip" };

    expect(await send("/stet/access/session", { body, headers })).toMatch(/^400 .*as JSON/);
  });

  test("with a long statement arrives as it was written", async () => {
    const query = `SELECT ${'"é\\😀\n\u0001 '.repeat(200_000)}`;

    expect(await send("/query", { body: JSON.stringify({ query }) })).toMatch(/^200/);
    expect(statements.at(-1) === query).toBe(true);
  });

  test("of a reader finds no room while other large ones arrive, but that of a change does", async () => {
    const long = JSON.stringify({ query: "a".repeat(MIB) });
    const body = Buffer.alloc(32 * MIB);
    const held = Array.from({ length: 4 }, () => send("/query", { body, isOpen: true }));
    const ended = Promise.allSettled(held);
    await expect.poll(() => admin.admin.held()["adminBodyBytes"], PATIENT).toBe(128 * MIB);

    expect(await send("/query", { body: long })).toMatch(/^429/);
    expect(await send("/query", { body: '{"query":"SELECT 1"}' })).toMatch(/^200/);
    expect(await send("/limits/rules", { method: "PUT", body: "[]".padEnd(MIB) })).toMatch(/^200/);
    for (const each of held) each.leave();
    await ended;
    await expect.poll(() => admin.admin.held()["adminBodyBytes"], PATIENT).toBe(0);
    expect(await send("/query", { body: long })).toMatch(/^200/);
  });
});

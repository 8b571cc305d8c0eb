// What commands say about metadata and rules, with the real SDK, and what calls then do.
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { ClusterOverview } from "#core/api-types/server";
import { CONDITION_KINDS, type ConditionCode } from "#core/conditions/condition-table";
import { RestateContainer, TestServer } from "#libraries/testing/index";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

let fetched = 0;
const having = (metadata: Record<string, string>, run = () => 0) =>
  restate.handlers.handler({ metadata }, async (_context: restate.Context, _input: unknown) =>
    run(),
  );
const jobs = restate.service({
  name: "Jobs",
  handlers: {
    fetch: having({ "stet.limit": "api" }, () => ++fetched),
    mail: having({ "stet.limit": "mail/{tenant}" }),
  },
});
const chatWith = (metadata: Record<string, string>) =>
  restate.object({ name: "Chat", metadata, handlers: { say: async () => "hello" } });

let serveChat: ReturnType<typeof restate.createEndpointHandler>;
const endpoint = createServer((request, response) => serveChat(request, response));
const folder = mkdtempSync(join(tmpdir(), "stet-reports-"));
let server: TestServer;
let log = "";

beforeAll(async () => {
  await once(endpoint.listen(0, "127.0.0.1"), "listening");
  const rules = {
    api: { rates: ["5requests/1m"] },
    "mail/*": { budgets: ["1/1d"], when_spent: "refuse" as const },
  };
  const container = () =>
    new RestateContainer().withLogConsumer((lines) =>
      lines.on("data", (text: string) => {
        log += text;
      }),
    );
  server = await TestServer.start({ services: [jobs], logger: () => undefined, rules }, container);
  server.time.stop();
});
afterAll(async () => {
  await server.stop();
  endpoint.close();
  rmSync(folder, { recursive: true });
});

const attempt = (words: string) => runCommand(`${words} --admin ${server.adminAPIBaseUrl()}`);

async function stet(words: string) {
  const outcome = await attempt(words);
  expect(outcome).toMatchObject({ exitCode: 0 });
  return outcome;
}

function registerChat(metadata: Record<string, string>) {
  serveChat = restate.createEndpointHandler({ services: [chatWith(metadata)], logger: () => {} });
  const { port } = endpoint.address() as AddressInfo;
  return attempt(`deployments register http://127.0.0.1:${port} --force --yes`);
}

function request(url: string, value: unknown, method = "POST"): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return fetch(url, { method, headers, body: JSON.stringify(value) });
}

async function noticesOf(code: ConditionCode): Promise<readonly string[]> {
  const answer = await fetch(`${server.adminAPIBaseUrl()}/stet/cluster`);
  const { notices = [] } = (await answer.json()) as ClusterOverview;
  const messages = notices.map(({ message }) => message);
  return messages.filter((message) => message.includes(CONDITION_KINDS[code].meaning));
}

test("a test server warns of bare words and units, but not of limits that its rules name", () => {
  expect(log.split("\n").filter((line) => line.startsWith("Warning: "))).toEqual([
    expect.stringContaining("The rate 5requests/1m of the rule api limits nothing"),
    expect.stringContaining("Write {$.tenant}"),
  ]);
});

test("a misspelled name is registered with a warning, and a notice until it is corrected", async () => {
  const warning = '"stet.expire-after" of the service Chat is unknown, and has no effect (did you';

  expect(await registerChat({ "stet.expire-after": "6m" })).toMatchObject({
    exitCode: 0,
    noted: expect.stringContaining(`Warning: ${warning} mean stet.expires-after?`),
  });
  expect((await stet("services describe Chat")).noted).toContain(warning);
  expect(await noticesOf("METADATA_UNKNOWN")).toEqual([expect.stringContaining(warning)]);

  const corrected = await registerChat({ "stet.expires-after": "6m" });
  expect(corrected.printed).toContain("Chat: state expires after 6 minutes");
  expect([corrected.noted, await noticesOf("METADATA_UNKNOWN")]).toEqual(["", []]);
});

test("a registration that ends the confinement of a service says so", async () => {
  await registerChat({ "stet.scope": "confined" });

  expect((await registerChat({})).noted).toContain("Chat is no longer confined");
  expect((await registerChat({})).noted).toBe("");
});

test("months are refused with the days to write, which an operator can set", async () => {
  expect((await registerChat({ "stet.expires-after": "6mo" })).noted).toContain("so write 180d");

  await stet("services config patch Chat --expires-after 180d --yes");

  expect((await stet("services describe Chat")).printed).toContain(
    "Chat: state expires after 180 days without a write (set by an operator)",
  );
});

test("a rate in a unit that no handler costs is reported, and its advice limits the calls", async () => {
  const advice = 'no handler under it (Jobs/fetch) costs "req". To count calls, write 5/1m';
  expect((await stet("rules set api --rate 5req/1m --dry-run")).noted).toContain(advice);
  expect(await noticesOf("LIMIT_UNMATCHED")).toEqual([expect.stringContaining("5requests/1m")]);
  expect((await stet("rules set api --rate 5req/1m")).noted).toContain(advice);

  expect((await stet("rules set api --rate 5/1m")).noted).toBe("");

  expect(await noticesOf("LIMIT_UNMATCHED")).toEqual([]);
  for (let count = 0; count < 30; count++) await request(`${server.baseUrl()}/Jobs/fetch/send`, {});
  await server.time.advance("59s");
  expect(fetched).toBe(5);
});

test("the notice about a rule for permits ends with a word in its description", async () => {
  expect((await stet("rules set model --rate 9tokens/1m")).noted).toContain('the word "permits"');
  expect(await noticesOf("LIMIT_UNMATCHED")).toHaveLength(1);

  await stet("rules set model --description permits");

  expect(await noticesOf("LIMIT_UNMATCHED")).toEqual([]);
});

test.each(["ada@example.com", "auth0|64f1", `org_${"7".repeat(40)}`])(
  "a rule for %s applies to that tenant, and commands show its text",
  async (tenant) => {
    const pattern = `mail/${tenant}`;
    const mail = async (tenant: string) =>
      (await request(`${server.baseUrl()}/Jobs/mail`, { tenant })).status;

    await stet(`rules set ${pattern} --budget 100/1d`);

    const other = `${tenant}.`;
    const statuses = [await mail(tenant), await mail(tenant), await mail(other), await mail(other)];
    expect(statuses).toEqual([200, 200, 200, 429]);
    const usage = (await stet(`rules usage ${pattern}`)).printed.split("\n")[1]?.split(/ {2,}/);
    expect(usage).toEqual([pattern, pattern, "0", "0", "-", "-", "2 of the budget 100/1d"]);
    expect((await stet("rules list")).printed).toContain(pattern);
    expect((await stet(`rules disable ${pattern}`)).printed).toContain(`${pattern}: budget 100/1d`);
    await stet(`rules delete ${pattern} --yes`);
    expect((await attempt(`rules enable ${pattern}`)).noted).toContain(`no rule ${pattern}`);
  },
);

test("a file of rules keeps its texts through apply and export, and is warned of", async () => {
  const file = join(folder, "vip.toml");
  writeFileSync(file, '[[rules]]\npattern = "mail/bob@example.com"\nrates = ["10r/s"]\n');

  expect(await stet(`rules apply ${file} --yes`)).toMatchObject({
    printed: expect.stringMatching(/mail\/bob@example.com +created/),
    noted: expect.stringContaining("10r/1s of the rule mail/bob@example.com limits nothing"),
  });

  const { printed } = await stet("rules export --set vip");
  expect(printed).toContain('pattern = "mail/bob@example.com"');
  writeFileSync(file, printed);
  expect((await stet(`rules apply ${file} --yes`)).printed).toBe("1 rule is as declared");
});

test("Restate's routes refuse a pattern that needs a hash, and ours take it", async () => {
  const body = [{ pattern: "mail/eve@example.com" }];
  const answers = [];
  for (const root of ["limits", "stet"]) {
    const url = `${server.adminAPIBaseUrl()}/${root}/rules`;
    const [put, deleted] = [
      await request(url, body, "PUT"),
      await request(`${url}/bulk-delete`, body),
    ];
    answers.push([put.status, deleted.ok ? await deleted.json() : deleted.status]);
  }

  expect(answers).toEqual([
    [422, 422],
    [200, ["mail/eve@example.com"]],
  ]);
});

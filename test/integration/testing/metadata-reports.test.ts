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
import { advanceToNextMonth } from "#fixtures/next-month";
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
  await advanceToNextMonth(server);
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

test("the notice about a rule for permits ends once the rule lists their units", async () => {
  const { noted } = await stet("rules set model --rate 9tokens/1m");
  expect(noted).toContain("--permit-units tokens");
  expect(await noticesOf("LIMIT_UNMATCHED")).toHaveLength(1);

  await stet("rules set model --permit-units tokens,images");
  expect(await noticesOf("LIMIT_UNMATCHED")).toEqual([]);

  // Other changes keep the list, and a misspelled unit is still found.
  expect((await stet("rules set model --rate 9imags/1m")).noted).toContain("Write 9images/1m");
  await stet("rules set model --rate 9tokens/1m");
  expect((await stet("rules list")).printed).toContain("permit-units tokens and images");
  const file = join(folder, "permits.toml");
  writeFileSync(file, (await stet("rules export")).printed);
  expect((await stet("rules set model --unset permit-units")).noted).toContain("limits nothing");
  expect((await stet(`rules apply ${file} --yes --dry-run`)).printed).toContain("permit_units");
  expect(await attempt("rules set model --permit-units Tokens")).toMatchObject({ exitCode: 2 });
});

test("the word in a description, as 0.5.0 advised it, hides no misspelled unit", async () => {
  expect((await stet("rules set model --description permits")).noted).toBe("");
  expect(await noticesOf("LIMIT_UNMATCHED")).toEqual([]);

  expect((await stet("rules set model --budget 9tokns/1d")).noted).toContain("9tokns/1d");
  await stet("rules delete model --yes");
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

const MODEL_RULES = [
  { pattern: "llm", concurrency: 50 },
  { pattern: "llm/*", scoped: true, budgets: ["20000words/1mo"], when_spent: "refuse" },
];

/** Serves two services that declare rules, and registers them under a path of the endpoint. */
function registerDeclaring(flags: string, rules: readonly object[] = MODEL_RULES, others = rules) {
  const services = Object.entries({ Ask: rules, Sum: others }).map(([name, own]) => {
    const metadata = { "stet.rules": JSON.stringify(own) };
    return restate.service({ name, metadata, handlers: { run: async () => 1 } });
  });
  serveChat = restate.createEndpointHandler({ services, logger: () => {} });
  const { port } = endpoint.address() as AddressInfo;
  return attempt(`deployments register http://127.0.0.1:${port}/${flags} --yes`);
}

/** Returns the concurrency of each rule for `llm`. It reads no SQL, which would take seconds. */
async function llmLimits(): Promise<Record<string, string | undefined>> {
  const { printed } = await stet("services describe Ask");
  return Object.fromEntries([...printed.matchAll(/^Rule (\S+): (.*)/gm)].map((m) => m.slice(1)));
}

const declaredNotices = async () =>
  (await noticesOf("LIMIT_UNMATCHED")).filter((text) => text.includes("llm"));

test("wrong and conflicting declarations are refused", async () => {
  expect((await registerDeclaring("v1", [{ pattern: "llm", rates: ["5"] }])).noted).toContain(
    'stet.rules of the service Ask is wrong: in the rule "llm", rates is invalid',
  );
  expect(
    (await registerDeclaring("v1", MODEL_RULES, [{ pattern: "llm", concurrency: 1 }])).noted,
  ).toContain(
    "The services Ask and Sum declare the rule llm differently in stet.rules: see concurrency",
  );
});

test("declared rules are a warning and a notice until --apply-rules sets them", async () => {
  const plain = await registerDeclaring("v1");
  expect(plain.noted.match(/rule llm\/\*, but .* --apply-rules/g)).toHaveLength(1);
  expect(plain.printed.match(/Rule llm: declared, but not set: at most 50 calls/g)).toHaveLength(1);

  const planned = await registerDeclaring("v2 --apply-rules --dry-run");
  expect(planned).toMatchObject({
    printed: expect.stringContaining("llm will be created"),
    noted: "",
  });
  expect(await declaredNotices()).toHaveLength(1);

  expect((await registerDeclaring("v1 --apply-rules")).printed).toContain("Rules: 2 set");
  expect(await llmLimits()).toEqual({
    llm: "at most 50 calls at a time",
    "llm/*": "a budget of 20000 words per month; a spent budget refuses calls",
  });
  expect(await declaredNotices()).toEqual([]);
});

test("an operator's own values get a line, and no warning", async () => {
  expect((await stet("rules set llm --concurrency 3")).noted).toBe("");
  expect((await stet("rules set llm/acme --budget 5words/1d")).noted).not.toContain("Warning");

  expect(await registerDeclaring("v2")).toMatchObject({
    printed: expect.stringContaining("3 calls at a time (the code declares: at most 50 calls"),
    noted: "",
  });
  expect(await declaredNotices()).toEqual([]);
});

test("a gradual release only adds rules, and changes the others once it is promoted", async () => {
  const rules = [...MODEL_RULES, { pattern: "llm/*/*", concurrency: 7 }];
  const started = await registerDeclaring("v3 --apply-rules --share 10%", rules);
  expect(started.printed).toContain("The rule llm keeps its concurrency: the release is running");
  expect((await llmLimits())["llm"]).toMatch(/^at most 3 /);

  await stet(`releases promote ${/dp_\w+/.exec(started.printed)?.[0]} --yes`);
  expect((await llmLimits())["llm/*/*"]).toBe("at most 7 calls at a time");
  expect((await registerDeclaring("v1 --apply-rules")).printed).toContain("have replaced this one");
  await registerDeclaring("v3 --apply-rules");

  expect((await llmLimits())["llm"]).toBe("at most 50 calls at a time");
});

test("the rules of a test win over those of the code, until it replaces them", async () => {
  await server.setRules({ llm: { concurrency: 1 } });
  const { port } = endpoint.address() as AddressInfo;
  const uri = `http://127.0.0.1:${port}/v4`;
  await registerDeclaring("v4 --dry-run", [...MODEL_RULES, { pattern: "new", concurrency: 2 }]);
  await request(`${server.adminAPIBaseUrl()}/deployments`, { uri });
  expect(await llmLimits()).toMatchObject({
    llm: expect.stringMatching(/^at most 1 call /),
    new: "at most 2 calls at a time",
  });

  await server.setRules({});

  expect((await llmLimits())["llm"]).toBe("at most 50 calls at a time");
});

// This test comes last, since the server needs tokens from then on.
test("a deployer cannot apply rules, and the audit log names those that an admin sets", async () => {
  const create = async (words: string) =>
    (await stet(`access create ${words} --yes`)).printed.trim();
  const admin = `--auth-token ${await create("root --role admin")}`;
  const deployer = `--auth-token ${await create(`ci --role deployer ${admin}`)}`;
  const rules = [{ pattern: "guarded", concurrency: 1 }];

  const refused = await registerDeclaring(`v5 --apply-rules ${deployer}`, rules);
  expect(refused.noted).toContain("needs the role admin, or deployer together with operator");
  expect((await stet(`deployments list ${admin}`)).printed).not.toContain("/v5");

  await registerDeclaring(`v5 --apply-rules ${admin}`, rules);
  expect((await stet(`audit list ${admin}`)).printed).toMatch(/root.*put_rules.*guarded/);
});

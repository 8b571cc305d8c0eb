/** A node with an agent for several tenants: the rows of its runs, and the page of a tenant. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { GoogleMock } from "#fixtures/google-mock";
import { type Deed, press, says } from "./deeds.ts";
import { AGENT_SERVICES, mailbox } from "./sample/agent-services.ts";
import { Night } from "./sample/night.ts";
import type { View } from "./views.ts";

type RunName = "answered" | "asking" | "parallel" | "starved" | "long";

export interface Tenants {
  readonly admin: string;
  readonly night: Night;
  readonly runs: Readonly<Record<RunName, string>>;
  close(): Promise<void>;
}

export async function openTenants(): Promise<Tenants> {
  const google = await GoogleMock.start();
  const folder = mkdtempSync(join(tmpdir(), "google-"));
  const keyFile = join(folder, "key.json");
  writeFileSync(keyFile, JSON.stringify(google.keyFile()));
  const night = await Night.open({ ...google.variables, GOOGLE_APPLICATION_CREDENTIALS: keyFile });
  const close = async () => {
    await night.close();
    google.close();
    rmSync(folder, { recursive: true });
  };
  try {
    return { admin: night.admin, night, runs: await furnish(night), close };
  } catch (error) {
    await close();
    throw error;
  }
}

async function furnish(night: Night): Promise<Tenants["runs"]> {
  const uri = await night.serve(AGENT_SERVICES);
  await night.ask("POST /deployments", { uri, auth: { GoogleIdToken: {} } });
  await night.ask("PUT /limits/rules", [
    { pattern: "llm", limits: { concurrency: 1 } },
    { pattern: "llm/*", limits: { budgets: ["20000tokens/1mo"] } },
    { pattern: "llm/globex", limits: { budgets: ["700tokens/1mo"] } },
    { pattern: "acme", limits: { budgets: ["1000/1d"] } },
  ]);
  const send = async (scope: string, target: string, input: unknown = null): Promise<string> => {
    const response = await fetch(`${night.ingress}/restate/scope/${scope}/send/${target}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(input),
    });
    if (!response.ok) throw new Error(`${target}: ${await response.text()}`);
    return ((await response.json()) as { readonly invocationId: string }).invocationId;
  };
  const parallel = await send("acme", "Research/compare");
  const answered = await send("acme", "Chat/7/answer", "Where is my refund?");
  await night.until("waiting waits:awakeable scope:acme", 1);
  await fetch(mailbox.get("Refund order 7?") ?? "", { method: "POST" });
  await night.until("succeeded scope:acme", 2);
  const asking = await send("acme", "Chat/8/answer", "My lamp is broken");
  await send("acme", "Chat/8/greet");
  await send("acme", "Chat/9/greet");
  await send("globex", "Research/summarize");
  await night.until("succeeded scope:*", 4);
  const starved = await send("globex", "Chat/secret-plan/greet");
  const long = await night.send("Orders/steps", 600);
  await night.until("succeeded handler:steps", 1);
  await night.until("waiting scope:*", 2);
  return { answered, asking, parallel, starved, long };
}

export function tenantViewsOf({ runs }: Tenants): readonly View[] {
  const run = (name: RunName, query = "") => `invocations/${runs[name]}${query}`;
  return [
    {
      name: "agent-run",
      path: run("answered"),
      says: ["ask the model", "312 tokens used, 500 reserved", "✓ Approve", "timed out", "6 rows"],
    },
    {
      name: "agent-step",
      path: run("answered"),
      says: ["ask the model", "Open the stream", "stet.limits / acquire", "Run again from here"],
      keys: ["j", "j", "j"],
    },
    {
      name: "agent-raw",
      path: run("answered"),
      says: ["Finished", "stet.limits / acquire", "Join them"],
      keys: ["e"],
    },
    {
      name: "agent-approval",
      path: run("asking"),
      says: ["Waiting for an answer to “Refund order 8?”", "It times out in", "Decline"],
    },
    {
      name: "agent-parallel",
      path: run("parallel"),
      says: ["permit llm/acme", "2,400 tokens used", "read the offer"],
    },
    { name: "agent-starved", path: run("starved"), says: ["llm/globex", "waits for a permit"] },
    { name: "agent-journal-size", path: run("long"), says: ["Finished", "1,202 entries"] },
    { name: "agent-deployment", path: "deployments", says: ["deployments", "Google ID token of"] },
    {
      name: "tenant",
      path: "tenants/acme",
      says: ["acme: 1 run is queued, 1 waiting", "llm/acme", "of 20,000 tokens", "chat/9"],
    },
    {
      name: "tenant-spent",
      path: "tenants/globex",
      says: ["globex has spent its tokens for this month", "Resets in", "It has no stream"],
    },
    {
      name: "tenant-empty",
      path: "tenants/initech",
      says: ["no run is in progress", "No object has state", "20,000 left"],
    },
    { name: "tenant-choice", path: "tenants", says: ["Tenants", "acme", "globex"] },
  ];
}

async function saysNone(page: Page, texts: readonly string[]): Promise<void> {
  const html = await page.content();
  const found = texts.filter((text) => html.includes(text));
  if (found.length > 0) throw new Error(`It shows ${found.join(", ")}`);
}

/** The last one closes the node to strangers. */
export const TENANT_DEEDS: readonly Deed<Tenants>[] = [
  {
    does: "goes from an agent's run to its stream, and sees no token on the way",
    async run(page, { runs }, ui) {
      await page.goto(`${ui}invocations/${runs.answered}`);
      await page.getByRole("grid").getByText("Refund order 7?").click();
      await says(page, "In the journal");
      await saysNone(page, ["stet_signed", "/stet.links/"]);
      await page.locator('a[href*="acme"]', { hasText: "chat/7" }).first().click();
      await says(page, "Let me look at order 7.");
    },
  },
  {
    does: "answers an agent's approval, and sees its row change",
    async run(page, { runs }, ui) {
      await page.goto(`${ui}invocations/${runs.asking}`);
      await page.getByLabel("Its value as JSON").fill('"Decline"');
      await press(page, "Resolve");
      await says(page, "✓ Decline");
      await says(page, "1,290 tokens used");
    },
  },
  {
    does: "runs an agent again from a streamed step with a limit",
    async run(page, { runs }, ui) {
      await page.goto(`${ui}invocations/${runs.answered}`);
      await page.getByRole("grid").getByText("write the reply").click();
      await says(page, "The timeout of “Refund order 7?” never ended");
      await page.getByRole("grid").getByText("ask the model").click();
      await press(page, "Run again from here…");
      await says(page, "5 steps will run again: ask the model, check the policy, Refund order 7?");
      await page.getByRole("complementary").getByRole("button", { name: "Run again" }).click();
      await says(page, "Restart of");
      await says(page, "It times out in");
      await says(page, "312 tokens used");
    },
  },
  {
    does: "reaches a tenant from a run, and by keyboard",
    async run(page, { runs }, ui) {
      await page.goto(`${ui}invocations/${runs.starved}`);
      await page.getByRole("heading").getByRole("link", { name: "globex" }).click();
      await says(page, "globex has spent");
      await page.getByRole("table", { name: "Waits" }).getByText("secret-plan").waitFor();
      await page.keyboard.press("/");
      await page.keyboard.type("@acme");
      await page.keyboard.press("Enter");
      await says(page, "llm/acme");
      await page.getByRole("table", { name: "Latest runs" }).waitFor();
      for (const key of ["j", "j", "k", "Enter"]) await page.keyboard.press(key);
      await page.waitForURL(/invocations\/inv_/);
      await page.goBack();
      await says(page, "llm/acme");
      await page.keyboard.press("r");
      await page.waitForURL(/invocations\?show=scope%3Aacme/);
    },
  },
  {
    does: "sees one part of a tenant fail, and the others load",
    refusal: 503,
    async run(page, _, ui) {
      const json = { message: "The partition has no leader" };
      await page.route("**/budgets", (route) => route.fulfill({ status: 503, json }));
      await page.goto(`${ui}tenants/acme`);
      await page.getByRole("region", { name: "Budgets" }).getByText(json.message).waitFor();
      await says(page, "chat/9");
      await page.goto(`${ui}tenants/a%20b`);
      await says(page, "is not a valid scope");
    },
  },
  {
    does: "opens tenants as the reader of one tenant",
    refusal: 403,
    async run(page, { admin, runs }, ui) {
      const create = async (json: object, token?: string): Promise<string> => {
        const authorization = token && { authorization: `Bearer ${token}` };
        const headers = { "content-type": "application/json", ...authorization };
        const options = { method: "POST", headers, body: JSON.stringify(json) };
        const answer = await fetch(`${admin}/stet/access/tokens`, options);
        if (!answer.ok) throw new Error(await answer.text());
        return ((await answer.json()) as { readonly token: string }).token;
      };
      await page.goto("about:blank");
      const first = await create({ name: "admin", roles: ["admin"] });
      const reader = { name: "acme", roles: ["reader"], limits: { scopes: ["acme"] } };
      await page.setExtraHTTPHeaders({ authorization: `Bearer ${await create(reader, first)}` });
      await page.goto(`${ui}tenants/acme`);
      for (const text of ["llm/acme", "chat/9", "Research", "free"]) await says(page, text);
      if ((await page.getByRole("alert").count()) > 0) throw new Error("A part has failed");
      await page.goto(`${ui}invocations/${runs.answered}`);
      await says(page, "Your role sees no payloads");
      await saysNone(page, ["Refund order", "Approve", "312 tokens"]);
      await page.goto(`${ui}tenants`);
      await page.getByRole("link", { name: "acme" }).waitFor();
      await saysNone(page, ["globex"]);
      await page.goto(`${ui}tenants/globex`);
      await page.getByRole("region", { name: "Budgets" }).getByRole("alert").waitFor();
      await page.locator(".late").first().waitFor({ state: "detached" });
      await saysNone(page, ["secret-plan", "Research", "llm/globex", "has spent"]);
    },
  },
];

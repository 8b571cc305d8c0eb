/** What people change in the console, done with a mouse, each with what has to come of it. */
import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { Page } from "playwright-core";
import { LIST_DEEDS } from "./list-pages.ts";
import { FILTER_OBJECTS } from "./object-lists.ts";
import { changedSignup, serveShop } from "./sample/services.ts";
import type { Shop } from "./sample/shop.ts";

export interface Deed<Scene = Shop> {
  readonly does: string;
  /** Status of an answer that belongs to it; browsers report these as errors. */
  readonly refusal?: number;
  readonly run: (page: Page, scene: Scene, ui: string) => Promise<void>;
}

export const press = (page: Page, name: string | RegExp) =>
  page.getByRole("button", { name, exact: true }).click();
export const says = (page: Page, text: string | RegExp) =>
  page.locator("main").getByText(text).filter({ visible: true }).first().waitFor();

const CROWDED_MS = 20_000;

/** Tells a page whether it can be seen. */
const seeing = (isSeen: boolean) => `
  Object.defineProperty(document, "hidden", { configurable: true, value: ${!isSeen} });
  document.dispatchEvent(new Event("visibilitychange"));`;

export const DEEDS: readonly Deed[] = [
  FILTER_OBJECTS,
  ...LIST_DEEDS,
  {
    does: "sees why subscriptions are stuck, and pauses and resumes one",
    async run(page, { postgres }, ui) {
      await postgres.query("ALTER TABLE returns RENAME TO moved");
      await page.goto(`${ui}subscriptions`);
      await says(page, "1 subscription stuck");
      await says(page, "there is no table returns");
      const stuck = page.locator("section", { hasText: "table=returns" });
      await stuck.getByRole("button", { name: "Pause" }).click();
      await stuck.getByText("Is paused").waitFor();
      await postgres.query(`ALTER TABLE moved RENAME TO returns;
        INSERT INTO returns (target) VALUES ('Orders/shipp')`);
      await stuck.getByRole("button", { name: "Resume" }).click();
      await says(page, "1 row cannot be called");
      await postgres.query("DELETE FROM returns");
      await stuck.getByText("Is running").waitFor();
    },
  },
  {
    does: "calls a handler",
    async run(page, _, ui) {
      await page.goto(`${ui}services/Inventory`);
      await page.getByLabel("Key", { exact: true }).fill("chair");
      await page.getByLabel("Input as JSON").fill("7");
      await press(page, "Call");
      await says(page, "Finished");
    },
  },
  {
    does: "changes the state of an object",
    async run(page, _, ui) {
      await page.goto(`${ui}objects/Inventory/lamp`);
      await page.getByRole("button", { name: "Change" }).nth(1).click();
      await page.getByLabel("New value of left").fill("1000");
      await press(page, "Compare, then save");
      await page.getByRole("region", { name: "Now" }).getByText("99").waitFor();
      await press(page, "Save");
      await page.getByRole("button", { name: "Save" }).waitFor({ state: "detached" });
      await says(page, "1000");
    },
  },
  {
    does: "changes a state that a handler changes meanwhile",
    refusal: 409,
    async run(page, { ingress }, ui) {
      await page.goto(`${ui}objects/Inventory/lamp`);
      await page.getByRole("button", { name: "Change" }).nth(1).click();
      await page.getByLabel("New value of left").fill("500");
      await press(page, "Compare, then save");
      const headers = { "content-type": "application/json" };
      await fetch(`${ingress}/Inventory/lamp/reserve`, { method: "POST", headers, body: "1" });
      await press(page, "Save");
      await says(page, "nothing was written");
      await page
        .getByRole("region", { name: "Now" })
        .getByText(/98|999/)
        .waitFor();
      await page.getByRole("region", { name: "Yours" }).getByText("500").waitFor();
      await press(page, "Save");
      await page.getByRole("button", { name: "Save" }).waitFor({ state: "detached" });
      await says(page, "500");
    },
  },
  {
    does: "changes a setting of a service",
    refusal: 422,
    async run(page, _, ui) {
      await page.goto(`${ui}services/Inventory`);
      await page.getByRole("button", { name: "Change journal retention" }).click();
      await page.getByLabel("New journal retention").fill("soon");
      await press(page, "Save");
      await page.getByRole("alert").waitFor();
      await page.getByLabel("New journal retention").fill("2h");
      await press(page, "Save");
      const row = page.getByRole("row", { name: "journal retention" });
      await row.getByText("2h", { exact: true }).waitFor();
      await row.getByText("changed by an operator").waitFor();
    },
  },
  {
    does: "sees what an expiry would remove, sets it, and withdraws it",
    async run(page, _, ui) {
      await page.goto(`${ui}services/Inventory`);
      await page.getByRole("button", { name: "Change expires after" }).click();
      await page.getByLabel("New expires after").fill("20d");
      await press(page, "Save");
      await says(page, /0 would expire immediately, \d+ within 30 days/);
      await press(page, "Let them expire");
      const row = page.getByRole("row", { name: "expires after" });
      await row.getByText("changed by an operator").waitFor();
      await press(page, "Withdraw");
      await row.getByText("none", { exact: true }).waitFor();
    },
  },
  {
    does: "resolves an awakeable",
    async run(page, { runs }, ui) {
      await page.goto(`${ui}invocations/${runs.waiting}`);
      await press(page, "Resolve or reject…");
      await page.getByLabel("Its value as JSON, or why it is rejected").fill('"UPS"');
      await press(page, "Resolve");
      await says(page, "Finished");
    },
  },
  {
    does: "repeats a call in a shell",
    async run(page, { runs }, ui) {
      await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
      await page.goto(`${ui}invocations/${runs.paid}`);
      await page.getByText("Copy as").click();
      await press(page, "curl");
      await says(page, "Copied for curl");
      await page.getByLabel("About this run").waitFor();
      const command = await page.evaluate("navigator.clipboard.readText()");
      const { stdout } = await promisify(execFile)("sh", ["-c", `${command} --silent`]);
      if (!stdout.startsWith('"r-o-17, ')) throw new Error(`${command} answers ${stdout}`);
    },
  },
  {
    does: "sends the same input again",
    async run(page, { runs }, ui) {
      await page.goto(`${ui}invocations/${runs.waiting}`);
      await press(page, "Send again, edited");
      await page.getByText('{"id":"s3"}').waitFor();
    },
  },
  {
    does: "finds a run by its id as lists write it",
    async run(page, { runs }, ui) {
      await page.goto(`${ui}invocations?show=handler:recount&at=${runs.asleep}`);
      const id = (await page.getByTitle(runs.asleep).textContent()) ?? "";
      await page.keyboard.press("/");
      await page.getByLabel("Id, key, service, page or action").fill(id);
      await page.keyboard.press("Enter");
      await page.waitForURL((url) => url.searchParams.get("show") === `contains:${id}`);
      await says(page, /^1 run contains/);
      await page.getByTitle(runs.asleep).waitFor();
    },
  },
  {
    does: "loses the node, and has it again",
    async run(page, { runs }, ui) {
      for (const path of ["", `invocations/${runs.asleep}`]) {
        await page.goto(ui + path);
        await page.locator("main h1").first().waitFor();
        await page.context().setOffline(true);
        await page.getByText("This node does not answer").first().waitFor();
        await page.context().setOffline(false);
        await page.getByText("This node does not answer").first().waitFor({ state: "detached" });
      }
    },
  },
  {
    does: "keeps more pages open than a browser has connections",
    async run(page, { ingress, runs }, ui) {
      await page.goto(ui);
      const run = `invocations/${runs.asleep}`;
      const paths = ["", "invocations", run, run, "services", "invocations", run];
      const others: Page[] = [];
      for (const path of paths) {
        const opened = page.waitForEvent("popup");
        await page.evaluate(`void open(${JSON.stringify(ui + path)})`);
        others.push(await opened);
      }
      // As long as a question waits for a change where there is room.
      const start = Date.now();
      while (Date.now() < start + CROWDED_MS) {
        const isLost = await page.getByText("This node does not answer").first().isVisible();
        if (isLost) throw new Error("It says that the node does not answer");
        await sleep(500);
      }
      const headers = { "content-type": "application/json" };
      const options = { method: "POST", headers, body: "1" };
      const answer = await fetch(`${ingress}/Orders/steps/send`, options);
      const { invocationId } = (await answer.json()) as { readonly invocationId: string };
      await others[5]?.locator(`[role=row] a[href$="${invocationId}"]`).waitFor();
      await Promise.all(others.map((other) => other.close()));
    },
  },
  {
    does: "leaves a page open that nobody sees",
    async run(page, { ingress }, ui) {
      await page.goto(ui);
      await says(page, /^Orders/);
      await page.evaluate(seeing(false));
      const asked: string[] = [];
      page.on("request", (request) => asked.push(request.url()));
      await fetch(`${ingress}/Inventory/lamp/reserve/send`, { method: "POST" });
      await sleep(3_000);
      if (asked.length > 0) throw new Error(`It asks ${asked.join(", ")}`);
      const summary = page.waitForRequest(/summary/);
      await page.evaluate(seeing(true));
      await summary;
    },
  },
  {
    does: "reads on where a run has called hundreds",
    async run(page, { ingress }, ui) {
      const headers = { "content-type": "application/json" };
      const options = { method: "POST", headers, body: "210" };
      const answer = await fetch(`${ingress}/Orders/checkAll`, options);
      await page.goto(`${ui}invocations/${answer.headers.get("x-restate-id")}`);
      await says(page, "Finished");
      await page.keyboard.press("v");
      await says(page, /200 are shown, and 10 or more are not/);
      await press(page, "Show 200 more");
      await page.getByText("are shown").waitFor({ state: "detached" });
    },
  },
  {
    does: "restarts from a step",
    async run(page, { runs }, ui) {
      await page.goto(`${ui}invocations/${runs.paid}?step=4`);
      await press(page, "Run again from here…");
      await says(page, "2 steps will run again: Inventory / lamp / reserve, Orders / ship");
      await press(page, "Run again");
      await page.waitForURL((url) => !url.href.includes(runs.paid));
      await says(page, "Finished");
    },
  },
  {
    does: "kills a run",
    async run(page, { runs }, ui) {
      await page.goto(`${ui}invocations/${runs.failing}`);
      await press(page, "Kill…");
      await press(page, "Kill");
      await says(page, "Killed");
    },
  },
  {
    does: "cancels many at once",
    async run(page, _, ui) {
      await page.goto(`${ui}invocations?show=failing`);
      await press(page, "Change these…");
      await page.getByLabel("What to do").selectOption("cancel");
      await press(page, "See what would happen");
      await press(page, "Cancel 3");
      await says(page, "Cancelling is done");
    },
  },
  {
    does: "makes a schedule, and calls it now",
    async run(page, _, ui) {
      await page.goto(`${ui}schedules/new`);
      await page.getByLabel("Name").fill("my check");
      await page.getByLabel("Calls").fill("Inventory/chair/reserve");
      await page.getByLabel("Kind of times").selectOption("every");
      await page.locator("input[name=when]").fill("1h");
      await page.getByLabel("Input as JSON, if it needs one").fill("1");
      await press(page, "Create");
      await press(page, "Call now");
      await says(page, "1 call so far");
    },
  },
  {
    does: "asks which runs would break with new code, before and after it is registered",
    async run(page, { ingress }, ui) {
      const { server, uri } = await serveShop([changedSignup]);
      const headers = { "content-type": "application/json" };
      await fetch(`${ingress}/Signup/zoe/run/send`, { method: "POST", headers, body: '"zoe"' });
      await page.goto(`${ui}deployments`);
      await page.getByLabel("New deployment").fill(uri);
      await press(page, "Look at it");
      await press(page, "Which runs would break?");
      await says(page, "Step 1 was run send mail, and is now run send welcome mail.");
      await press(page, "Register");
      await press(page, "Could older runs move here?");
      await says(page, "would break with this code");
      server.close();
    },
  },
];

export const LAST_DEEDS: readonly Deed[] = [
  {
    does: "removes a deployment, and sees who has lost it",
    async run(page, { admin, runs }, ui) {
      const headers = { "content-type": "application/json" };
      const body = JSON.stringify({ name: "lost", call: "Gone/run", every: "1s" });
      await fetch(`${admin}/stet/schedules?force=true`, { method: "POST", headers, body });
      const response = await fetch(`${admin}/deployments`);
      const { deployments } = (await response.json()) as { deployments: { id: string }[] };
      for (const { id } of deployments) {
        await fetch(`${admin}/deployments/${id}?force=true`, { method: "DELETE" });
      }
      await page.goto(`${ui}invocations/${runs.asleep}`);
      await says(page, "Its deployment was removed: it can only continue if");
      await says(page, "this run");
      await page.goto(ui);
      await says(page, "lost their deployment");
      await page.goto(`${ui}schedules`);
      await says(page, /1 more failed the last time/);
    },
  },
  {
    does: "opens a run as a reader, who sees no payloads",
    refusal: 403,
    async run(page, { admin, runs }, ui) {
      const create = async (role: string, token?: string): Promise<string> => {
        const headers = {
          "content-type": "application/json",
          ...(token && { authorization: `Bearer ${token}` }),
        };
        const body = JSON.stringify({ name: role, roles: [role] });
        const answer = await fetch(`${admin}/stet/access/tokens`, {
          method: "POST",
          headers,
          body,
        });
        return ((await answer.json()) as { readonly token: string }).token;
      };
      await page.goto("about:blank");
      const token = await create("reader", await create("admin"));
      await page.setExtraHTTPHeaders({ authorization: `Bearer ${token}` });
      await page.goto(`${ui}invocations/${runs.slow}`);
      await says(page, "Your role sees no payloads");
      await says(page, "The longest part was");
      await says(page, "this run");
    },
  },
];

/**
 * Uses the agent in the current folder as its README says: `visit.ts PICTURES`. It needs a network
 * of its own, since the README has the default ports. Each check builds on those before it.
 */
import { deepStrictEqual, doesNotMatch, match, ok, strictEqual } from "node:assert";
import { execFileSync } from "node:child_process";
import { existsSync, globSync, readFileSync, writeFileSync } from "node:fs";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";
import { FRUGAL_FLAGS, findChromium } from "#fixtures/chromium";
import { listeningAddresses, signingVariables, unsignedStatus } from "#fixtures/closed-service";
import { StetProcess } from "#fixtures/stet-process";
import { passed } from "./checks.ts";
import { commandsOf } from "./readme.ts";
import { shows, Tab } from "./tab.ts";

const WAIT_MS = 60_000;
const [DESKTOP, PHONE] = [
  { width: 1_000, height: 640 },
  { width: 375, height: 667 },
];
const [pictures = ""] = process.argv.slice(2);
const [develop = "", signInCommand = ""] = commandsOf(".", "Run it");

const shell = (command: string) => execFileSync("sh", ["-c", command], { encoding: "utf8" }).trim();
const asAdmin = (command: string) =>
  shell(`RESTATE_AUTH_TOKEN=$(cat .stet/dev/admin-token) ${command} --admin http://localhost:9070`);
const keyOf = ({ page }: Tab) => new URL(page.url()).hash.replace("#chat=", "users/ada/");
const start = () => new StetProcess([], { command: ["sh", "-c", `exec ${develop}`] });

let development = start();
const browser = await chromium.launch({ executablePath: findChromium(), args: FRUGAL_FLAGS });
const context = await browser.newContext({ viewport: DESKTOP, locale: "en-GB", timezoneId: "UTC" });
context.setDefaultTimeout(WAIT_MS);
const pageErrors: string[] = [];
context.on("weberror", (error) => pageErrors.push(error.error().message));
const tab = new Tab(await context.newPage(), pictures);
const other = new Tab(await context.newPage(), pictures);

function requestToken(session: string): Promise<Response> {
  const headers = { authorization: `Bearer ${session}` };
  return fetch("http://localhost:3000/token", { method: "POST", headers });
}

async function signIn(): Promise<string> {
  await development.whenSaid("Registered");
  const call = await fetch("http://localhost:8080/restate/scope/acme/call/Chat/a/watch");
  strictEqual(call.status, 401);
  await tab.page.goto("http://localhost:3000");
  await tab.shows(signInCommand);
  await tab.picture("signed-out");
  deepStrictEqual([3_000, 9_080].flatMap(listeningAddresses), ["127.0.0.1", "127.0.0.1"]);
  passed("nothing works without a token, and the app listens only on loopback");

  const link = shell(signInCommand);
  await tab.page.goto(link);
  await tab.shows("100,000 of 100,000 tokens left");
  doesNotMatch(tab.page.url(), /session/);
  await tab.picture("welcome");
  passed("the printed link signs a user in, and the page shows the tenant's budget");

  for (const session of ["", "0".repeat(32), "../backend-token"]) {
    strictEqual((await requestToken(session)).status, 401);
  }
  passed("the app gives no token without a session");
  return link;
}

async function stream(link: string): Promise<void> {
  await other.page.goto(link);
  await other.shows("tokens left");
  await other.page.goto(tab.page.url());
  const first = await tab.ask("Tell me a story");
  await shows(first, "A parcel left");
  await development.end("SIGKILL");
  await tab.shows("Reconnecting…");
  doesNotMatch((await first.textContent()) ?? "", /The end/);
  await tab.type("Hello <b>there</b>");
  await tab.picture("reconnecting");
  development = start();
  await shows(other.turn(1), "Hello <b>there</b>");
  await shows(other.turn(0), "The train was late");
  await other.page.reload();

  await tab.answerOf(tab.turn(1), "for a real model.");
  const story = await tab.answerOf(first, "The end.");
  const sentences = story.split(". ");
  match(story, /^A parcel left.*The end\.$/);
  deepStrictEqual([story.split("A parcel").length, new Set(sentences).size], [2, sentences.length]);
  strictEqual(await tab.page.locator(".turn").count(), 2);
  passed("through a killed node, the page gets one whole answer, and a question arrives once");
  strictEqual(await other.answerOf(other.turn(0), "The end."), story);
  await other.page.goto("about:blank");
  passed("a second tab has the same answer, through a reload");
}

async function stop(): Promise<void> {
  await tab.click("New conversation");
  await tab.shows("How can I help?");
  const story = await tab.ask("Tell me a story");
  await shows(story, "A parcel left");
  const next = await tab.ask("Repeat that");
  await tab.click("Stop");
  const kept = await tab.answerOf(story, "Stopped");
  match(kept, /^A parcel left/);
  strictEqual(await tab.answerOf(next, `I said: ${kept}`), `I said: ${kept}`);
  await tab.picture("stopped");
  passed("after a stop, the text stays, and the model has it for the question that waited");
}

async function approveAndWait(): Promise<void> {
  await tab.click("New conversation");
  await tab.shows("How can I help?");
  const orders = await tab.ask("Where are the orders 7 and 404?");
  await tab.answerOf(orders, "Order 7 is on its way. There is no order 404.");
  passed("the model answers with the results of its tools");
  await tab.ask("Refund order 7");
  await tab.shows("Refund order 7?");
  const busy = await tab.ask("Are you busy?");
  await tab.answerOf(busy, "as long as I asked.");
  const refusal = existsSync("app.py") ? /429 Too Many Requests/ : /429 retry-after-ms=3000/;
  match(development.output, refusal);
  passed("a question is answered during an approval, through a model that answers 429");

  await tab.picture("approval");
  await tab.page.emulateMedia({ colorScheme: "dark" });
  await tab.page.setViewportSize(PHONE);
  await tab.picture("phone-night");
  await tab.click("Chats");
  await tab.picture("phone-night-list");
  await tab.page.keyboard.press("Escape");
  await tab.page.setViewportSize(DESKTOP);
  doesNotMatch(development.output, /Refunding order/);
  await tab.shows("Waits for a manager");
  await other.page.goto(/Approve: (\S+)/.exec(development.output)?.[1] ?? "");
  await other.page.getByRole("button", { name: "Approve" }).click();
  await tab.shows("Order 7 was refunded.");
  await development.whenSaid("Refunding order 7 of acme");
  passed("the link in the manager's mail approves the refund");

  await tab.answerOf(await tab.ask("Say something forbidden"), "does not take");
  await tab.type("Why? ".repeat(500));
  await tab.shows("A question needs 1 to 2000 characters.");
  await tab.picture("problems-night");
  await tab.page.emulateMedia({ colorScheme: "light" });
  passed("the page explains a question that the model rejects, and one that is too long");
}

async function spend(): Promise<void> {
  await tab.answerOf(await tab.ask("Write a novel"), "costly night.");
  await tab.answerOf(
    await tab.ask("One more?"),
    /too little left. It resets on 1 \w+ 20\d\d, 00:00/,
  );
  await tab.shows(/^0 of 100,000 tokens left/);
  await tab.picture("spent");
  passed("a spent budget says when it resets");

  await other.page.goto(shell(signInCommand.replace("acme", "globex")));
  await other.answerOf(await other.ask("Repeat that"), "I have said nothing yet.");
  await shows(other.page.getByRole("navigation"), "Repeat that");
  strictEqual(await other.page.getByRole("navigation").getByRole("link").count(), 1);
  passed("another tenant has its own budget and list");

  const link = shell(signInCommand.replace("ada", "bob"));
  await other.page.goto(link);
  await other.shows(/^0 of 100,000 tokens left/);
  strictEqual(await other.page.getByRole("navigation").getByRole("link").count(), 0);
  const answer = await requestToken(link.split("=")[1] ?? "");
  const headers = { authorization: `Bearer ${((await answer.json()) as { token: string }).token}` };
  for (const path of [
    `restate/scope/acme/call/Chat/${encodeURIComponent(keyOf(tab))}/watch`,
    `stet.streams/@acme/${keyOf(tab)}`,
    "restate/scope/globex/call/Chat/bob%2F1/watch",
  ]) {
    strictEqual((await fetch(`http://localhost:8080/${path}`, { headers })).status, 403, path);
  }
  passed("another user shares the budget, and reaches no conversation of a colleague or tenant");

  const budget = /(budget.*)100_000/i;
  const file = globSync(["*.py", "src/*"]).find((it) => budget.test(readFileSync(it, "utf8")));
  ok(file, "No source declares a budget of 100_000");
  const registrations = development.output.split("Registered").length;
  writeFileSync(file, readFileSync(file, "utf8").replace(budget, "$1300_000"));
  await development.whenSaid("Registered", registrations);
  await tab.answerOf(await tab.ask("And now?"), "I am a mock");
  await tab.shows("of 300,000 tokens left");
  passed("with a larger budget in the code, the conversation goes on");
}

async function lose(): Promise<void> {
  // No test can wait 30 days here, so an operator deletes the stream, as the expiry does.
  asAdmin(`stet streams delete @acme/${keyOf(tab)} --yes`);
  await tab.shows("This conversation has expired.");
  await tab.page.getByRole("link", { name: "Tell me a story" }).last().click();
  await tab.shows("Hello <b>there</b>");
  passed("a deleted conversation says so, and the list opens the oldest");
}

async function goLive(): Promise<void> {
  const command = existsSync("app.py") ? [".venv/bin/python", "app.py"] : ["node", "src/app.ts"];
  const environment = { ...signingVariables("."), BIND_IP: "0.0.0.0" };
  development = new StetProcess([], { command, environment });
  await development.whenSaid("To open the page");
  while (listeningAddresses(9_080).length === 0) await sleep(20);
  deepStrictEqual(listeningAddresses(9_080), ["0.0.0.0"]);
  strictEqual(await unsignedStatus(9_080), 401);
  await development.end("SIGKILL");
  passed("with the README's variables, the app listens on all interfaces, and checks signatures");
}

try {
  await stream(await signIn());
  for (const part of [stop, approveAndWait, spend, lose]) await part();
  deepStrictEqual(pageErrors, []);
  strictEqual(await development.end("SIGINT"), 0);
  await goLive();
} catch (error) {
  process.stderr.write(
    `${development.output}\n${pageErrors.join("\n")}\n${(error as Error).stack}\n`,
  );
  await Promise.all([tab.picture("failure"), other.picture("failure-other-tab")]);
  process.exitCode = 1;
}
await browser.close();
process.exit();

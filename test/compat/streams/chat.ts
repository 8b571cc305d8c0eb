/** The page of `docs/examples/web-chat`, as a person uses it. */
import { deepStrictEqual, match, ok } from "node:assert";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { build } from "esbuild";
import type { Page } from "playwright-core";
import { findFreePorts } from "#fixtures/free-ports";
import { FOLDER, kill, killLeader, register, type Stage, start, until } from "./stage.ts";

const CHAT = join(FOLDER, "web-chat");

async function bundlePage(url: string): Promise<void> {
  const source = readFileSync(join(CHAT, "page.jsx"), "utf8");
  await build({
    stdin: {
      contents: source.replace("http://localhost:8080", url),
      resolveDir: CHAT,
      loader: "jsx",
    },
    bundle: true,
    format: "esm",
    jsx: "automatic",
    outfile: join(CHAT, "public", "page.js"),
  });
}

export async function checkChat(stage: Stage, say: (line: string) => void): Promise<void> {
  await bundlePage(stage.url);
  const page = await stage.browser.newPage({ viewport: { width: 800, height: 560 } });
  page.on("pageerror", (error) => say(`the page has an error: ${error.message}`));
  try {
    await talk(stage, page, say);
  } finally {
    await page.screenshot({ path: join(FOLDER, "chat-end.png") });
  }
}

async function talk(stage: Stage, page: Page, say: (line: string) => void): Promise<void> {
  const [port = 0, modelPort = 0] = await findFreePorts(2);
  const model = start([process.execPath, "web-chat/mock-model.js"], { MODEL_PORT: `${modelPort}` });
  const MODEL_URL = `http://127.0.0.1:${modelPort}/v1`;
  const settings = { PORT: `${port}`, INGRESS_URL: stage.url, MODEL_URL };
  const serve = () => start([process.execPath, "web-chat/agent.js"], settings);
  const agent = serve();
  await register(stage, port);
  const texts = () => page.locator(".assistant .text").allTextContents();
  const shows = (pattern: RegExp) =>
    until(`the page shows ${pattern}`, async () => pattern.test((await texts()).join("|")));

  await page.goto(`${stage.pagesUrl}/web-chat/public/index.html`);
  await page.getByLabel("Question").fill("Refund order 7");
  await page.getByRole("button").click();
  await shows(/^Certainly\. I can/);
  // The model stands still during a fault, so that a slow machine is still in the middle.
  model.kill("SIGSTOP");
  await page.reload();
  await shows(/^Certainly\. I can/);
  model.kill("SIGCONT");
  await shows(/^Certainly\. I can refund orders, but a person has/);
  say("the page continues after a reload");

  await kill(agent);
  await page.screenshot({ path: join(FOLDER, "chat-failed.png") });
  serve();
  await shows(/^Gladly\. I can refund[^|]*$/);
  say("the page drops the text of a killed handler");

  await killLeader(stage);
  const link = page.getByRole("link", { name: "Approve the refund" });
  await link.waitFor({ timeout: 60_000 });
  const [text = "", ...others] = await texts();
  match(text, /^(Certainly|Gladly|Of course)\. I can refund orders, [^|]* one whole answer\.$/);
  deepStrictEqual(others, []);
  await page.screenshot({ path: join(FOLDER, "chat-approval.png") });
  say("the page has one whole answer after a killed leader");

  const [approval] = await Promise.all([page.waitForEvent("popup"), link.click()]);
  await approval.getByRole("button").waitFor();
  ok(await page.getByText("refund of order 7: waiting").isVisible(), "opening the link approves");
  await approval.getByRole("button").click();
  await shows(/\|The order is refunded\.$/);
  await until("the answer has ended", () => page.getByRole("button").isEnabled());
  await page.reload();
  await shows(/\|The order is refunded\.$/);
  deepStrictEqual(await texts(), [text, "The order is refunded."]);
  say("the link approves the refund, and the recorded chat is what the page has shown");
}

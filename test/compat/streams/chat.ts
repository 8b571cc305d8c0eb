/** The AI SDK's `useChat` with `chatTransport`, and the 429 of three real clients. */
import { deepStrictEqual, ok, strictEqual } from "node:assert";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import process from "node:process";
import { build } from "esbuild";
import type { Page } from "playwright-core";
import { findFreePorts } from "#fixtures/free-ports";
import { MockModel, RETRY_AFTER_MS } from "./mock-model.ts";
import { FOLDER, kill, killEachNode, ROOT, register, type Stage, start, until } from "./stage.ts";

const CHAT = join(FOLDER, "ai-sdk");
const REFUSALS = 3;

type Say = (line: string) => void;

export async function checkChat(stage: Stage, say: Say): Promise<void> {
  const compiler = join(ROOT, "node_modules/typescript/bin/tsc");
  execFileSync(process.execPath, [compiler, "-p", CHAT, "--checkers", "1"], { stdio: "inherit" });
  say("the transport has the type that useChat wants");
  const entryPoints = [join(CHAT, "page.tsx")];
  await build({ entryPoints, bundle: true, format: "esm", outfile: join(CHAT, "page.js") });

  const [port = 0, modelPort = 0] = await findFreePorts(2);
  const model = new MockModel();
  await model.listen(modelPort);
  const settings = { PORT: `${port}`, MODEL_URL: `http://127.0.0.1:${modelPort}` };
  const serve = () => start([process.execPath, "ai-sdk/app.ts"], settings);
  let app = serve();
  await register(stage, port);
  await checkBackOff(stage, model, say);
  const page = await stage.browser.newPage({ viewport: { width: 800, height: 560 } });
  const restart = async (): Promise<void> => {
    await kill(app);
    app = serve();
  };
  try {
    await talk({ stage, page, model, restart }, say);
  } finally {
    await page.screenshot({ path: join(FOLDER, "chat-end.png") });
  }
}

async function checkBackOff({ url }: Stage, model: MockModel, say: Say): Promise<void> {
  model.isFinishing = true;
  for (const client of ["ai", "openai", "anthropic"]) {
    model.refusals = REFUSALS;
    const response = await fetch(`${url}/Providers/${client}`, { method: "POST" });
    ok(response.ok, await response.text());
    const times = model.requestsAtMs.splice(0);
    // Without the header, the first delay would be a second.
    const gaps = times.slice(1).map((ms, index) => ms - (times[index] ?? ms) >= RETRY_AFTER_MS);
    deepStrictEqual(gaps, Array(REFUSALS).fill(true));
    say(`${client}: ${REFUSALS} refusals use up no attempt, and each retry obeys retry-after`);
  }
  model.isFinishing = false;
}

interface Scene {
  readonly stage: Stage;
  readonly page: Page;
  readonly model: MockModel;
  restart(): Promise<void>;
}

async function talk({ stage, page, model, restart }: Scene, say: Say): Promise<void> {
  const text = async () => (await page.locator(".assistant").allTextContents()).join("|");
  const hasStatus = (status: string) =>
    until(`useChat is ${status}`, async () => (await page.textContent("output")) === status);
  const goesOn = async (after: string): Promise<void> => {
    const before = await text();
    await until(`the page goes on after ${after}`, async () => {
      const now = await text();
      const isLatest = now.startsWith(`${model.requestsAtMs.length}.0 `);
      return isLatest && now.length > (now.startsWith(before) ? before.length : 0) + 30;
    });
    await hasStatus("streaming");
    say(`the page goes on after ${after}`);
  };

  const isResume = (url: string) => url.endsWith("/resume");
  const resumed = page.waitForResponse(
    (it) => isResume(it.url()) && it.request().method() === "POST",
  );
  await page.goto(`${stage.pagesUrl}/ai-sdk/index.html#${stage.url}`);
  await (await resumed).finished();
  await hasStatus("ready");
  say("resume: true is no error in a new chat");

  await page.getByRole("button").click();
  await goesOn("the question");
  await page.reload();
  await goesOn("a reload");
  await restart();
  await until("the model is asked again", () => model.requestsAtMs.length > 1);
  await goesOn("a killed handler");
  await killEachNode(stage, goesOn);

  model.isFinishing = true;
  await hasStatus("ready");
  const shown = await text();
  const words = shown.trim().split(" ");
  deepStrictEqual(
    words,
    words.map((_, index) => `${model.requestsAtMs.length}.${index}`),
  );
  await page.reload();
  await page.locator(".assistant").waitFor();
  strictEqual(await text(), shown);
  say(`the page has one whole answer of ${words.length} words, which is the recorded one`);
}

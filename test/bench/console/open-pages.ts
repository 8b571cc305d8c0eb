/** Pages of the console in a browser, as people have them open. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Browser, chromium } from "playwright-core";
import { findChromium } from "../../fixtures/chromium.ts";
import type { View } from "./views.ts";

const TIMEOUT_MS = 20_000;
const LOOK_MS = 500;

export class Pages {
  readonly #browser: Browser;
  readonly #ui: string;

  private constructor(browser: Browser, ui: string) {
    this.#browser = browser;
    this.#ui = ui;
  }

  /** @throws Error with the code ENOENT if there is no browser */
  static async start(ui: string): Promise<Pages> {
    return new Pages(await chromium.launch({ executablePath: findChromium() }), ui);
  }

  /** Opens a view in a window of its own, and returns how long it takes to answer. */
  async open({ path, answer }: Pick<View, "path" | "answer">) {
    const page = await this.#browser.newPage({ viewport: { width: 1440, height: 900 } });
    const isThere =
      typeof answer === "string"
        ? `document.querySelector(${JSON.stringify(answer)})`
        : `${answer}.test(document.querySelector("main")?.textContent)`;
    // The page takes the time itself: Playwright would look only twice a second.
    await page.addInitScript(`new MutationObserver(() => {
      if (${isThere}) window.answeredAtMs ??= performance.now();
    }).observe(document, { childList: true, subtree: true, characterData: true })`);
    await page.goto(this.#ui + path, { waitUntil: "commit" });
    for (const endMs = performance.now() + TIMEOUT_MS; performance.now() < endMs;) {
      await sleep(LOOK_MS);
      const tookMs: unknown = await page.evaluate("window.answeredAtMs");
      if (typeof tookMs === "number") return { page, tookMs };
    }
    throw new Error(`The page "${path}" does not show ${answer}`);
  }

  close(): Promise<void> {
    return this.#browser.close();
  }
}

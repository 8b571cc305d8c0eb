/** Pages of the console in a browser, as people have them open. */
import { type Browser, chromium } from "playwright-core";
import { findChromium } from "../../fixtures/chromium.ts";
import type { View } from "./views.ts";

const TIMEOUT_MS = 20_000;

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
    const startMs = performance.now();
    await page.goto(this.#ui + path, { waitUntil: "commit" });
    await page.locator(answer).first().waitFor({ timeout: TIMEOUT_MS });
    return { page, tookMs: performance.now() - startMs };
  }

  close(): Promise<void> {
    return this.#browser.close();
  }
}

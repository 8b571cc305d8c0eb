/** Pages of the console in a browser, as people have them open. */
import { type Browser, chromium, type Page } from "playwright-core";
import { findChromium } from "../../fixtures/chromium.ts";

/** A page, and what is there when it has an answer. */
export interface View {
  readonly name: string;
  /** Below `/ui/`. */
  readonly path: string;
  readonly answer: string;
}

export const VIEWS: readonly View[] = [
  { name: "Now", path: "", answer: ".river" },
  { name: "Live", path: "live", answer: ".arrivals li" },
  { name: "Invocations", path: "invocations", answer: ".runs .row" },
  {
    name: "Invocations that failed",
    path: "invocations?show=failed%20service:Shop7%20error:declined",
    answer: ".runs .row",
  },
  { name: "search for a number", path: "invocations?show=7000042", answer: ".runs .row mark" },
  { name: "search for what all have", path: "invocations?show=Street", answer: ".runs .row mark" },
  { name: "longest first", path: "invocations?sort=longest", answer: ".runs .row" },
  { name: "Services", path: "services", answer: ".item" },
  { name: "Deployments", path: "deployments", answer: ".cards .sheet" },
];

const TIMEOUT_MS = 120_000;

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
  async open({ path, answer }: View): Promise<{ readonly page: Page; readonly tookMs: number }> {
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

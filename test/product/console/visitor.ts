/** A browser that notes everything that a page must not do. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Browser, chromium, type Page } from "playwright-core";
import { FRUGAL_FLAGS, findChromium } from "#fixtures/chromium";
import type { Deed } from "./deeds.ts";
import { findFlaws, type Search, tryPlantedFlaws } from "./flaws.ts";
import type { Question } from "./questions.ts";
import type { Shop } from "./sample/shop.ts";
import type { View } from "./views.ts";

/** The screens on which pages are looked at, by their width. */
export const SCREENS = {
  360: { viewport: { width: 360, height: 740 }, hasTouch: true },
  1440: { viewport: { width: 1440, height: 900 } },
  2560: { viewport: { width: 2560, height: 1300 } },
} as const;
export type Width = keyof typeof SCREENS;

const TIMEOUT_MS = 20_000;
const POLL_MS = 50;
/** Nobody types faster. */
const KEY_MS = 60;

/** Looks at pages of a node. */
export class Visitor {
  /** What was wrong, in words. */
  readonly problems: string[] = [];
  readonly #browser: Browser;
  readonly #admin: string;

  private constructor(browser: Browser, admin: string) {
    this.#browser = browser;
    this.#admin = admin;
  }

  /** @throws Error with the code ENOENT if there is no browser */
  static async start(admin: string): Promise<Visitor> {
    const browser = await chromium.launch({ executablePath: findChromium(), args: FRUGAL_FLAGS });
    return new Visitor(browser, admin);
  }

  close(): Promise<void> {
    return this.#browser.close();
  }

  /**
   * Opens a page below `/ui/`; whatever goes wrong there is noted under a name.
   *
   * @param refusal status of answers that are no mistake
   */
  async open(path: string, name: string, width: Width = 1440, refusal?: number): Promise<Page> {
    const page = await this.#browser.newPage(SCREENS[width]);
    page.setDefaultTimeout(TIMEOUT_MS);
    const note = (problem: string): void => void this.problems.push(`${name}: ${problem}`);
    // Violations of the policy are messages as well.
    page.on("console", (message) => {
      const text = message.text();
      // Who takes a page off the network knows what it says.
      const isExpected =
        text.includes(`with a status of ${refusal} `) || text.includes("ERR_INTERNET_DISCONNECTED");
      if (isExpected || !["error", "warning"].includes(message.type())) return;
      note(text);
    });
    page.on("pageerror", (error) => note(`${error.message}\n${error.stack}`));
    page.on("request", (request) => {
      const url = request.url();
      if (!url.startsWith(`${this.#admin}/`) && !url.startsWith("data:")) {
        note(`asks ${url}`);
      }
    });
    await page.goto(`${this.#admin}/ui/${path}`);
    return page;
  }

  /** Answers a question by keyboard, from the start page. */
  async ask({ asks, press, answer }: Question, shop: Shop): Promise<void> {
    const page = await this.open("", asks);
    try {
      await page.getByRole("navigation", { name: "Pages" }).waitFor();
      await press(page, shop);
      for (const text of answer) await waitForText(page, text);
    } catch (error) {
      this.problems.push(`${asks} ${(error as Error).message.split("\n")[0]} at ${page.url()}`);
    } finally {
      await page.close();
    }
  }

  /** Changes something, and waits for what has to come of it. */
  async try<Scene>({ does, refusal, run }: Deed<Scene>, scene: Scene): Promise<void> {
    const page = await this.open("", does, 1440, refusal);
    try {
      await run(page, scene, `${this.#admin}/ui/`);
    } catch (error) {
      this.problems.push(`${does}: ${(error as Error).message} at ${page.url()}`);
    } finally {
      await page.close();
    }
  }

  /** Looks whether a view says what it should and has no flaw, and takes its pictures. */
  async look(view: View, width: Width, pictures: string): Promise<void> {
    const name = `${view.name}-${width}`;
    const page = await this.open(view.path, name, width);
    const note = (error: Error) => this.problems.push(`${name}: ${error.message.split("\n")[0]}`);
    try {
      if (view.keys !== undefined) await waitForText(page, view.says[0] ?? "");
      for (const key of view.keys ?? []) {
        // Keys mean what is there, and not what is on its way.
        await page.locator("[aria-busy=true]").waitFor({ state: "detached" });
        await page.keyboard.press(key);
        await sleep(KEY_MS);
      }
      const texts = width === 360 ? view.says.slice(0, 1) : view.says;
      await Promise.all(texts.map((text) => waitForText(page, text).catch(note)));
      // Pictures show the page, and not what it says while it loads.
      await page.locator(".late").first().waitFor({ state: "detached" });
      if ((await page.title()) === "owned") this.problems.push(`${name}: a text became code`);
      await this.#takePictures(page, name, pictures);
      await this.#search(page, name, ["findOverflow", "findInvisibleFocus"]);
    } catch (error) {
      note(error as Error);
    } finally {
      await page.close();
    }
  }

  /** Checks the checks, on a page that has each flaw. */
  async lookAtPlantedFlaws(): Promise<void> {
    const page = await this.#browser.newPage();
    this.problems.push(...(await tryPlantedFlaws(page)));
    await page.close();
  }

  async #takePictures(page: Page, name: string, pictures: string): Promise<void> {
    const take = (look: string) =>
      page.screenshot({ path: join(pictures, `${name}-${look}.png`), animations: "disabled" });
    for (const colorScheme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme });
      await take(colorScheme);
      await this.#search(page, `${name}-${colorScheme}`, ["findPaleTexts"]);
    }
    if (page.viewportSize()?.width !== 1440) return;
    // Without a difference between red and green.
    const session = await page.context().newCDPSession(page);
    await session.send("Emulation.setEmulatedVisionDeficiency", { type: "deuteranopia" });
    await take("deuteranopia");
  }

  async #search(page: Page, name: string, searches: readonly Search[]): Promise<void> {
    for (const flaw of await findFlaws(page, searches)) this.problems.push(`${name}: ${flaw}`);
  }
}

/**
 * Waits until a page says something. Spaces do not count, since parts of a text may be elements. It
 * is asked from here: the policy of the page forbids to wait there.
 */
export async function waitForText(page: Page, text: string): Promise<void> {
  const wanted = text.replaceAll(/\s/g, "");
  const giveUpAtMs = Date.now() + TIMEOUT_MS;
  while (!(await page.innerText("body")).replaceAll(/\s/g, "").includes(wanted)) {
    if (Date.now() > giveUpAtMs) throw new Error(`does not say "${text}"`);
    await sleep(POLL_MS);
  }
}

/** A person at the console with a mouse, or with only a keyboard. It counts their steps. */
import type { Locator, Page } from "playwright-core";
import { waitForText } from "../visitor.ts";

const TABS_MAX = 250;
/** A queue counts as a cause after ten seconds. */
const PATIENCE_MS = 30_000;

/** A step is a click, a key, a text that is typed, or tabbing to a control. */
export class Hand {
  steps = 0;
  readonly page: Page;
  readonly hasMouse: boolean;

  constructor(page: Page, way: "mouse" | "keyboard") {
    this.page = page;
    page.setDefaultTimeout(PATIENCE_MS);
    this.hasMouse = way === "mouse";
  }

  /** A button by its name, on the page or in a part of it. */
  button(name: string, within: Page | Locator = this.page): Locator {
    return within.getByRole("button", { name, exact: true }).first();
  }

  /** Uses a button or link. @param key does the same without tabbing there */
  async use(control: Locator, key?: string): Promise<void> {
    await control.waitFor();
    if (this.hasMouse) return this.#step(control.click());
    if (key === undefined) await this.#reach(control);
    await this.#step(this.page.keyboard.press(key ?? "Enter"));
  }

  /** Replaces what a field has. */
  async write(field: Locator, text: string): Promise<void> {
    await field.waitFor();
    await this.#reach(field);
    await this.page.keyboard.press("ControlOrMeta+a");
    await this.#step(this.page.keyboard.type(text));
  }

  /** Opens what the search field of the bar offers first for a text. */
  async find(text: string): Promise<void> {
    await this.use(this.button("Find"), "/");
    const dialog = this.page.getByRole("dialog");
    await this.write(dialog.getByRole("combobox"), text);
    await this.use(dialog.getByRole("option").filter({ hasText: text }).first(), "Enter");
  }

  /** Opens a page of the bar. */
  async goTo(name: string): Promise<void> {
    const bar = this.page.getByRole("navigation", { name: "Pages" });
    await this.use(bar.getByRole("link", { name }));
  }

  /** Opens the first run of a list on its own page. */
  async openFirstRun(): Promise<void> {
    const row = this.page.getByRole("grid", { name: "Runs" }).locator("[aria-rowindex]").first();
    await row.waitFor();
    if (this.hasMouse) return this.#step(row.dblclick());
    await this.#step(this.page.keyboard.press("j"));
    await this.#step(this.page.keyboard.press("Enter"));
  }

  reads(text: string): Promise<void> {
    return waitForText(this.page, text);
  }

  async #reach(control: Locator): Promise<void> {
    const hasFocus = async () => (await control.and(this.page.locator(":focus")).count()) > 0;
    if (await hasFocus()) return;
    if (this.hasMouse) return this.#step(control.click());
    for (let tabs = 0; !(await hasFocus()); tabs++) {
      if (tabs === TABS_MAX) throw new Error(`Tab does not reach ${control}`);
      await this.page.keyboard.press("Tab");
    }
    this.steps += 1;
  }

  async #step(done: Promise<void>): Promise<void> {
    await done;
    this.steps += 1;
  }
}

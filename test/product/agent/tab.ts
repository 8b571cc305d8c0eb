/** A tab with the agent's page. It does only what a person can: type, click and look. */
import { join } from "node:path";
import type { Locator, Page } from "playwright-core";

export class Tab {
  readonly page: Page;
  readonly #pictures: string;

  constructor(page: Page, pictures: string) {
    this.page = page;
    this.#pictures = pictures;
  }

  /** Returns the turn of this question, once the page shows it. */
  async ask(question: string): Promise<Locator> {
    const turn = this.turn(await this.page.locator(".turn").count());
    await this.type(question);
    await shows(turn, question);
    return turn;
  }

  async type(question: string): Promise<void> {
    await this.page.getByLabel("Question").fill(question);
    await this.page.keyboard.press("Enter");
  }

  turn(index: number): Locator {
    return this.page.locator(".turn").nth(index);
  }

  click(name: string): Promise<void> {
    return this.page.getByText(name, { exact: true }).click();
  }

  shows(text: string | RegExp): Promise<void> {
    return shows(this.page, text);
  }

  /** Waits until no answer is being written, and returns the text of this one. */
  async answerOf(turn: Locator, end: string | RegExp): Promise<string> {
    await shows(turn, end);
    await this.page.getByRole("button", { name: "Stop" }).waitFor({ state: "hidden" });
    return (await turn.locator(".answer").textContent()) ?? "";
  }

  async picture(name: string): Promise<void> {
    await this.page.screenshot({ path: join(this.#pictures, `${name}.png`) });
  }
}

export function shows(place: Page | Locator, text: string | RegExp): Promise<void> {
  return place.getByText(text).filter({ visible: true }).first().waitFor();
}

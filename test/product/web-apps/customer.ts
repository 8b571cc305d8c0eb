/** Uses a shop's pages as a person does, each errand in a tab of its own. */
import { deepStrictEqual } from "node:assert";
import { basename } from "node:path";
import type { BrowserContext, Page } from "playwright-core";
import { shows } from "../agent/tab.ts";
import { APP } from "./machine.ts";

export class Customer {
  readonly #browser: BrowserContext;
  readonly #prefix: string;

  /** @param prefix begins the path of each picture */
  constructor(browser: BrowserContext, prefix: string) {
    this.#browser = browser;
    this.#prefix = prefix;
  }

  async open(url = APP): Promise<Page> {
    const page = await this.#browser.newPage();
    await page.goto(url);
    return page;
  }

  async picture(page: Page, name: string): Promise<void> {
    await page.screenshot({ path: `${this.#prefix}-${name}.png`, caret: "initial" });
  }

  /** Returns the address of the page that says how the mail has fared. */
  async subscribe(email: string): Promise<string> {
    await using page = await this.open();
    await page.getByLabel("Email").fill(email);
    await page.getByRole("button", { name: "Subscribe" }).click();
    await shows(page, "Thank you.");
    return page.url();
  }

  /** Returns the id of an order that waits for its payment. */
  async order(): Promise<string> {
    await using page = await this.open();
    await page.getByRole("button", { name: "Buy Oolong" }).click();
    await shows(page, "Go to payment");
    await this.picture(page, "order-waiting");
    return basename(page.url());
  }

  async pay(order: string): Promise<void> {
    await using page = await this.open(`${APP}/orders/${order}`);
    await page.getByRole("link", { name: "Go to payment" }).click();
    await page.getByRole("button", { name: "Pay" }).click();
    await shows(page, "Shipped as parcel");
    await this.picture(page, "order-shipped");
  }

  /** Uploads a file whose third row has no price, and returns the tab with the progress bar. */
  async startImport(name: string, total: number): Promise<Page> {
    const rows = Array.from({ length: total }, (_, n) => `"${name}, ${n}",${n === 2 ? "" : 900}`);
    // Spreadsheets write a byte order mark, and end lines with CRLF.
    const buffer = Buffer.from(["\uFEFFname,cents", ...rows, ""].join("\r\n"));
    const page = await this.open();
    await page
      .getByLabel("CSV file")
      .setInputFiles({ name: "tea.csv", mimeType: "text/csv", buffer });
    await page.getByRole("button", { name: "Import" }).click();
    await shows(page, `of ${total} done, 1 failed`);
    return page;
  }

  async finishImport(page: Page, total: number): Promise<void> {
    await shows(page, `${total} of ${total} done, 1 failed`);
    await shows(page, "Row 3: It needs a name, and a price in cents");
    deepStrictEqual(await page.getByLabel("Rows").getAttribute("value"), String(total));
    await this.picture(page, "import-done");
    await page.close();
  }
}

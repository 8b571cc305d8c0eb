/** What people do in passing, and what must not come of it. */
import type { Page } from "playwright-core";
import type { Deed } from "./deeds.ts";
import { WATCH_STREAM } from "./streams.ts";

const press = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();
const stays = (page: Page, path: string) => {
  const { href } = new URL(page.url());
  if (!href.endsWith(path)) throw new Error(`It went to ${href}`);
};
/** As on a busy machine: what waits for the next frame comes long after the next key. */
const holdFrames = (page: Page) =>
  page.evaluate(`{
    const wait = setTimeout;
    requestAnimationFrame = () => 0;
    setTimeout = (run, ms = 0) => wait(run, Math.max(ms, 1_000));
  }`);
const LONG = JSON.stringify({ id: "o-1", lines: [], note: "n".repeat(30_000) });

export const SLIPS: readonly Deed[] = [
  {
    does: "writes at once after opening an editor",
    async run(page, _, ui) {
      await page.goto(`${ui}objects/Inventory/lamp`);
      await page.getByRole("button", { name: "Change" }).nth(1).waitFor();
      await holdFrames(page);
      await page.getByRole("button", { name: "Change" }).nth(1).click();
      await page.keyboard.press("ControlOrMeta+a");
      await page.keyboard.type("512");
      stays(page, "objects/Inventory/lamp");
      const field = page.getByLabel("New value of left");
      if ((await field.inputValue()) !== "512") throw new Error("The field has not got it");
      await page.keyboard.press("Escape");
      stays(page, "objects/Inventory/lamp");
      if ((await field.inputValue()) !== "512") throw new Error("The text is lost");
      await press(page, "Add a value");
      await page.keyboard.type("1");
      stays(page, "objects/Inventory/lamp");
      await page.keyboard.press("Escape");
      await page.keyboard.type("/1");
      stays(page, "objects/Inventory/lamp");
    },
  },
  {
    does: "closes a dialog with Esc, and stays on the page",
    async run(page, { runs }, ui) {
      for (const path of ["objects/Inventory/lamp", `invocations/${runs.paid}`]) {
        await page.goto(ui);
        await page.goto(ui + path);
        await page.locator("main h1").first().waitFor();
        for (const key of ["?", "/"]) {
          await page.keyboard.press(key);
          await page.getByRole("dialog").waitFor();
          await page.keyboard.press("Escape");
          await page.getByRole("dialog").waitFor({ state: "detached" });
          stays(page, path);
        }
      }
    },
  },
  {
    does: "presses Enter after finding something with the mouse",
    async run(page, _, ui) {
      await page.goto(ui);
      await press(page, "Find");
      await page.getByRole("option", { name: "Objects" }).click();
      await page.waitForURL(`${ui}objects`);
      await page.keyboard.press("Enter");
      if (await page.getByRole("dialog").isVisible()) throw new Error("It is open again");
    },
  },
  {
    does: "resolves without a value",
    async run(page, { ingress }, ui) {
      const headers = { "content-type": "application/json" };
      const options = { method: "POST", headers, body: '{"id":"s9"}' };
      const answer = await fetch(`${ingress}/Orders/ship/send`, options);
      const { invocationId } = (await answer.json()) as { readonly invocationId: string };
      await page.goto(`${ui}invocations/${invocationId}`);
      await press(page, "Resolve");
      await page.getByText("Nothing was sent").waitFor();
      await press(page, "Resolve or reject…");
      await page.keyboard.type("1");
      const field = page.getByLabel("Its value as JSON, or why it is rejected");
      if ((await field.inputValue()) !== "1") throw new Error("The field has not got it");
    },
  },
  {
    does: "sends a long input again, which no address contains",
    async run(page, { ingress }, ui) {
      const headers = { "content-type": "application/json" };
      const answer = await fetch(`${ingress}/Orders/check`, {
        method: "POST",
        headers,
        body: LONG,
      });
      await page.goto(`${ui}invocations/${answer.headers.get("x-restate-id")}`);
      await press(page, "Send again, edited");
      const field = page.getByLabel("Input as JSON");
      if ((await field.inputValue()) !== LONG) throw new Error("It is another input");
      if (page.url().includes("o-1")) throw new Error(`It is in ${page.url()}`);
    },
  },
  {
    does: "asks for another try of all that fail",
    async run(page, _, ui) {
      await page.goto(ui);
      await page.getByRole("button", { name: "Retry now" }).first().click();
      await page.getByRole("status").getByText("Resuming").waitFor();
    },
  },
  WATCH_STREAM,
];

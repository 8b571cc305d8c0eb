/** The list of runs: its search, its filter words, and the run that opens beside it. */
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import type { Deed } from "./deeds.ts";
import type { Shop } from "./sample/shop.ts";
import type { View } from "./views.ts";
import { waitForText as says } from "./visitor.ts";

export function listViewsOf({ runs }: Shop): readonly View[] {
  const list = (name: string, query: string, ...texts: string[]): View => {
    return { name: `list-${name}`, path: `invocations?${query}`, says: texts };
  };
  return [
    list("search", "show=o-2 since:1h", "runs contain o-2", "order o-2301", "4 failing", "Input"),
    list("failing", `at=${runs.failing}`, "look up receipt", "call bank: connect", "Try now"),
    list("queued", `at=${runs.queued}`, "Show the holder of the key", "in line behind recount"),
    list("waiting", `show=waiting&at=${runs.waiting}`, "book courier", "Resolve"),
    list("hostile", `show=onerror&at=${runs.hostile}`, "<img src=x onerror=", "five megabytes"),
    list("nothing", "show=no-such-order", "No runs contain no-such-order", "Show all"),
    { ...list("words", "show=failed", "failed runs", "a part of the input"), keys: ["s"] },
  ];
}

const panel = (page: Page) => page.getByRole("complementary", { name: "Selected run" });
const wordsIn = (page: Page) => new URL(page.url()).searchParams.get("show") ?? "";

async function search(page: Page, text: string): Promise<void> {
  await page.getByLabel("Search runs").fill(text);
  await page.keyboard.press("Enter");
}

export const LIST_DEEDS: readonly Deed[] = [
  {
    does: "list: finds runs by a part of their input, and opens the second by keyboard",
    async run(page, _shop, ui) {
      await page.goto(`${ui}invocations`);
      await search(page, "O-230");
      await says(page, "4 runs contain O-230");
      await panel(page).locator("pre mark").getByText("o-230").waitFor();
      await page.keyboard.press("ArrowDown");
      const second = page
        .getByRole("row", { selected: true })
        .and(page.locator("[aria-rowindex='2']"));
      const [order] = /o-230\d/.exec((await second.textContent()) ?? "") ?? [];
      await panel(page).getByText(`"${order}"`).waitFor();
      await page.keyboard.press("Enter");
      await page.waitForURL(/invocations\/inv_/);
      await page.goBack();
      await panel(page).getByText(`"${order}"`).waitFor();
      await page.keyboard.press("Escape");
      await panel(page).waitFor({ state: "detached" });
    },
  },
  {
    does: "list: gets a link whose times are absolute, and narrows and widens it by mouse",
    async run(page, _shop, ui) {
      await page.goto(`${ui}invocations`);
      await search(page, "since:1h service:Payments");
      await page.getByRole("button", { name: "4 failing" }).click();
      await says(page, "4 failing runs match");
      assert.match(wordsIn(page), /^failing since:20\d\d-\d\d-\d\dT[\d:]{8}Z service:Payments$/);
      await page.getByRole("button", { name: /^Remove since/ }).click();
      await page.getByRole("button", { name: "4 failing", pressed: true }).click();
      assert.equal(wordsIn(page), "service:Payments");
    },
  },
  {
    does: "list: goes from a queued run to the holder of its key",
    async run(page, { runs }, ui) {
      await page.goto(`${ui}invocations?at=${runs.queued}`);
      await panel(page).getByRole("link", { name: "Show the holder of the key" }).click();
      await panel(page).getByTitle(runs.asleep).waitFor();
      await says(page, "5 queued");
    },
  },
];

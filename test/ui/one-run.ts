/** The page of one run: why it is slow, how it was, and how it is repaired. */
import type { Page } from "playwright-core";
import { type Deed, press, says } from "./deeds.ts";
import { changedSignup, serveShop } from "./sample/services.ts";
import type { Shop } from "./sample/shop.ts";
import type { View } from "./views.ts";

export function runViewsOf({ runs }: Shop): readonly View[] {
  const slow = `invocations/${runs.slow}`;
  return [
    {
      name: "run-slow",
      path: slow,
      says: ["The longest part was", "usually", "2 tries failed", "read by this run"],
    },
    {
      name: "run-earlier",
      path: slow,
      says: ["Finished", "As of", "There was none yet", "written by then"],
      keys: ["[", "["],
    },
    { name: "run-again", path: slow, says: ["Finished", "4 steps will run again"], keys: ["r"] },
    {
      name: "run-times",
      path: `${slow}?with=${runs.usual}`,
      says: ["They differ first", "The times differ most at"],
    },
    {
      name: "run-holder",
      path: `invocations/${runs.asleep}`,
      says: ["It holds its key: 5 others wait", "In line for its key: 5"],
    },
    {
      name: "service-steps",
      path: "services/Customers",
      says: ["Its slowest step is", "book courier", "pick from shelf"],
    },
  ];
}

async function post(url: string, json: unknown): Promise<{ readonly invocationId: string }> {
  const headers = { "content-type": "application/json" };
  const answer = await fetch(url, { method: "POST", headers, body: JSON.stringify(json) });
  return answer.json() as never;
}

const VALUE = "Its value as JSON, or why it is rejected";
const resultCard = (page: Page) => page.locator(".run-cards > section", { hasText: /^Result/ });

export const RUN_DEEDS: readonly Deed[] = [
  {
    does: "drags the line of a run back to its beginning",
    async run(page, { runs }, ui) {
      await page.goto(`${ui}invocations/${runs.slow}`);
      const handle = page.getByRole("slider");
      await handle.locator("i").hover();
      await page.mouse.down();
      await page.mouse.move(0, 0, { steps: 5 });
      await page.mouse.up();
      await page.waitForURL(/at=/);
      await page
        .getByRole("grid")
        .getByText(/N-4417/)
        .first()
        .waitFor({ state: "detached" });
      await handle.press("End");
      await resultCard(page).getByText("N-4417-88121").waitFor();
    },
  },
  {
    does: "runs a run again with another input, and with another result",
    async run(page, { runs }, ui) {
      await page.goto(`${ui}invocations/${runs.usual}`);
      await press(page, "Run again…");
      await page.getByLabel("Input", { exact: true }).fill('{"order": 7, "lines": []}');
      await press(page, "Run again");
      await resultCard(page).getByText("N-4417-7").waitFor();
      await page.getByRole("grid").getByText("book courier").click();
      await press(page, "Give another result…");
      await page.getByLabel(VALUE).fill('{"label": "by hand"}');
      await press(page, "Run again with it");
      await resultCard(page).getByText("by hand").waitFor();
    },
  },
  {
    does: "gives the failing step of a run its result",
    async run(page, { ingress }, ui) {
      const { invocationId } = await post(`${ingress}/Payments/refund/send`, "o-9");
      await page.goto(`${ui}invocations/${invocationId}`);
      await press(page, "Give it a result…");
      await page.getByLabel(VALUE).fill('"refunded by phone"');
      await press(page, "Record it");
      await resultCard(page).getByText("refunded by phone").waitFor();
    },
  },
  {
    does: "checks newer code for a run, and moves it there",
    async run(page, { admin, ingress }, ui) {
      const { invocationId } = await post(`${ingress}/Signup/zoe/run/send`, "zoe@example.com");
      const [changed, same] = await Promise.all([serveShop([changedSignup]), serveShop()]);
      await page.goto(`${ui}invocations/${invocationId}`);
      await says(page, "send mail");
      for (const [{ uri }, verdict] of [
        [changed, "would break"],
        [same, "would go on"],
      ] as const) {
        await post(`${admin}/deployments`, { uri, breaking: true });
        await page.reload();
        await press(page, "Check");
        await says(page, verdict);
      }
      await press(page, "Move it there…");
      await press(page, "Move it there");
      await page.getByLabel("Newer code").waitFor({ state: "detached" });
      for (const { server } of [changed, same]) server.unref();
    },
  },
];

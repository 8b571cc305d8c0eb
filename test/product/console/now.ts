/** The start page and the live view: their pictures, what people do there, and an empty node. */
import { NodeProcess } from "../../fixtures/node-process.ts";
import type { Deed } from "./deeds.ts";
import { serveShop } from "./sample/services.ts";
import type { View } from "./views.ts";
import { Visitor, type Width } from "./visitor.ts";

export const NOW_VIEWS: readonly View[] = [
  {
    name: "now",
    path: "",
    says: [
      "4 runs keep failing, and 1 schedule is failing",
      "Payments/refund",
      "ECONNREFUSED",
      "Inventory/sofa",
      "look up receipt",
      "o-230",
      "nightly report",
      "earlier: Deployment",
      "to look at; 1 node up",
    ],
  },
  {
    name: "now-day",
    path: "?past=day",
    says: ["Inventory/sofa", "24 hours", "The holder", "sleep"],
    keys: ["j"],
  },
  { name: "live", path: "live", says: ["blocked in", "Clients", "Checkout", "Latest calls"] },
];

export const NOW_DEEDS: readonly Deed[] = [
  {
    does: "marks a cause as known, which a colleague sees at once",
    async run(page, _, ui) {
      const colleague = await page.context().browser()?.newPage();
      try {
        await colleague?.goto(ui);
        await page.getByRole("button", { name: "Mark as known…" }).click();
        await page.getByLabel("Note").fill("the bank is down");
        await page.keyboard.press("Enter");
        await colleague?.getByText("known: the bank is down").waitFor();
        await page.getByText("1 cause is marked as known").waitFor();
        await page.getByRole("button", { name: "Remove the mark" }).click();
        await colleague?.getByText("known: the bank is down").waitFor({ state: "detached" });
      } finally {
        await colleague?.close();
      }
    },
  },
  {
    does: "sees a call arrive in the live view, and how old the page is when the node is away",
    async run(page, { ingress }, ui) {
      await page.goto(`${ui}live`);
      await page.getByRole("link", { name: /^Inventory (\d|idle)/ }).click();
      await page.getByText("Latest calls to Inventory").waitFor();
      await fetch(`${ingress}/Inventory/stool/reserve`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: "1",
      });
      await page.getByLabel("Latest calls").getByText("stool").waitFor();
      await page.locator(".age").getByText("live").waitFor();
      await page.context().setOffline(true);
      await page
        .locator(".age")
        .getByText(/\d s old/)
        .waitFor();
      await page.context().setOffline(false);
      await page.locator(".age").getByText("live").waitFor();
      await page.route("**/stet/traffic*", async (route) => {
        const behind_since = new Date(Date.now() - 120_000).toISOString();
        const traffic = await (await fetch(route.request().url())).json();
        await route.fulfill({ json: { ...(traffic as object), behind_since } });
      });
      await page.reload();
      await page
        .locator(".age")
        .getByText(/^2 m.* old$/)
        .waitFor();
    },
  },
];

/** An empty node leads to its first call, without a reload. Returns what was wrong, in words. */
export async function watchFirstStart(
  pictures: string,
  widths: readonly Width[],
): Promise<readonly string[]> {
  const node = await NodeProcess.start({ name: "empty" });
  const { server, uri } = await serveShop();
  const visitor = await Visitor.start(node.admin);
  const look = async (name: string, says: readonly string[]): Promise<void> => {
    for (const width of widths) await visitor.look({ name, path: "", says }, width, pictures);
  };
  try {
    await look("first-start", ["stet deployments register", "/Greeter/greet"]);
    const page = await visitor.open("", "first start");
    const headers = { "content-type": "application/json" };
    const body = JSON.stringify({ uri });
    await fetch(`${node.admin}/deployments`, { method: "POST", headers, body });
    await look("first-call", ["Send this call", "6 services", "curl"]);
    await page.getByRole("button", { name: "Send this call" }).click();
    await page.getByRole("region", { name: "In progress" }).waitFor();
  } finally {
    await visitor.close();
    await node.dispose();
    server.close();
  }
  return visitor.problems;
}

/** The page that lists objects by their values. */
import * as restate from "@restatedev/restate-sdk";
import { postJson } from "#fixtures/chat-service";
import type { Deed } from "./deeds.ts";
import { HOSTILE } from "./sample/hostile.ts";
import { serveShop } from "./sample/services.ts";
import { waitForText } from "./visitor.ts";

const ticket = restate.object({
  name: "Ticket",
  metadata: { "stet.index": "status=ticket.status, size=ticket.size, title=ticket.title" },
  handlers: {
    put: async (context: restate.ObjectContext, value: object) => context.set("ticket", value),
  },
});

export const FILTER_OBJECTS: Deed = {
  does: "filters and sorts objects by their values",
  async run(page, { admin, ingress }, ui) {
    const { server, uri } = await serveShop([ticket]);
    const { id: deployment } = JSON.parse(await postJson(`${admin}/deployments`, { uri }));
    const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
    const put = (scope: string, size: number) => {
      const title = size === 51 ? HOSTILE.markup : `Order ${size}`;
      const value = { status: size % 2 === 1 ? "open" : "closed", size, title };
      return postJson(`${ingress}/restate/scope/${scope}/call/Ticket/t${size}/put`, value);
    };
    try {
      await Promise.all(Array.from({ length: 52 }, (_, size) => put("acme", size)));
      await page.goto(`${ui}services/Ticket`);
      await page.getByLabel("Key", { exact: true }).fill("t99");
      await page.getByLabel("Scope", { exact: true }).fill("globex");
      await page.getByLabel("Input as JSON").fill('{"status": "open", "size": 99}');
      await press("Call");
      await page.waitForURL(/invocations/);
      // It waits for the call before it.
      await put("globex", 99);
      await page.goto(`${ui}objects/Ticket`);
      await press("Filter by value");
      await waitForText(page, "The first 50 objects of Ticket");
      await press("Next page");
      await waitForText(page, "The next 3 objects of Ticket");
      await page.getByLabel("Scope").fill("acme");
      await page.getByLabel("Conditions").fill("status=open size>=40");
      await press("Filter");
      await waitForText(page, "6 objects of Ticket");
      await press("size");
      await page.locator("[aria-sort=ascending]", { hasText: "size" }).waitFor();
      await press("size");
      const shown = JSON.stringify(HOSTILE.markup).slice(0, 20);
      await page.locator("tbody tr:first-child", { hasText: shown }).waitFor();
      // So few objects are indexed at once, so the browser is told otherwise.
      await page.route("**/stet/object-lists/*", async (route) => {
        const json = await (await route.fetch()).json();
        await route.fulfill({ json: { ...json, building: true, complete: false } });
      });
      await press("key");
      await waitForText(page, "Objects may be missing");
    } finally {
      await fetch(`${admin}/deployments/${deployment}?force=true`, { method: "DELETE" });
      server.close();
    }
  },
};

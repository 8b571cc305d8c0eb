/** What the console says before work would be lost: by a release, or by a rerun. */
import * as restate from "@restatedev/restate-sdk";
import { type Deed, press, says } from "./deeds.ts";
import { post } from "./one-run.ts";
import { serveShop } from "./sample/services.ts";

function wallet(reminder: string) {
  return restate.object({
    name: "Wallet",
    handlers: {
      set: async (context: restate.ObjectContext, to: number) => {
        context.set("balance", to);
        return to;
      },
      withdraw: async (context: restate.ObjectContext, amount: number) => {
        const balance = (await context.get<number>("balance")) ?? 0;
        await context.run("pay out", () => amount);
        context.set("balance", balance - amount);
      },
      [reminder]: async () => {},
    },
  });
}

export const RELEASE_DEEDS: readonly Deed[] = [
  {
    does: "is told that the state has changed before a rerun, and insists",
    refusal: 409,
    async run(page, { admin, ingress }, ui) {
      const { server, uri } = await serveShop([wallet("remind")]);
      await post(`${admin}/deployments`, { uri });
      await post(`${ingress}/Wallet/ada/set`, 20);
      const { invocationId } = await post(`${ingress}/Wallet/ada/withdraw/send`, 10);
      await post(`${ingress}/Wallet/ada/set`, 100);
      await page.goto(`${ui}invocations/${invocationId}`);
      await page.getByRole("grid").getByText("pay out").click();
      await press(page, "Run again from here…");
      await page.getByRole("button", { name: "Run again", exact: true }).click();
      await says(page, '"balance" was 20, and is now 100');
      await press(page, "Force it…");
      await press(page, "Force it");
      await says(page, "Restart of");
      await says(page, "Finished");
      server.close();
    },
  },
  {
    does: "renames a handler that a delayed call and a schedule need",
    async run(page, { admin, ingress }, ui) {
      const old = await serveShop([wallet("remind")]);
      const renamed = await serveShop([wallet("notify")]);
      await post(`${admin}/deployments`, { uri: old.uri });
      await post(`${ingress}/Wallet/ada/remind/send?delay=30d`, null);
      const schedule = { name: "yearly", call: "Wallet/ada/remind", cron: "@yearly" };
      await post(`${admin}/stet/schedules`, schedule);
      await page.goto(`${ui}deployments`);
      await page.getByLabel("New deployment").fill(renamed.uri);
      await press(page, "Look at it");
      await press(page, "Which runs would break?");
      await says(page, "1 delayed call, such as");
      await press(page, "Register");
      await says(page, "Still needed by 1 delayed call, 1 schedule.");
      await fetch(`${admin}/stet/schedules/yearly`, { method: "DELETE" });
      for (const { server } of [old, renamed]) server.close();
    },
  },
];
